# Runs under Docker Compose and in the cluster. The containers must not see a difference.
x-common: &common
  image: probe
  stop_grace_period: 1s
  x-fleet: { MinReadySec: 1, DrainSec: 0 }

services:
  defaults:
    <<: *common

  words:
    <<: *common
    command: >
      --greeting "hello ${NAME}" '' \; 100% %n $$HOME $${HOME} 'a\b' "it's"
      --requirepass ${PASSWORD}
    environment:
      LITERAL: "$$HOME %h \"quoted\" \\n"
      LINES: |
        one
        two
      EMPTY: ""
      OCTAL: 0440
      WORD: no
      URL: postgres://shop:${PASSWORD}@db/shop
      PASSWORD:
      UNSET:
      discovery.type: single-node
      xpack.password: ${PASSWORD}
      # podman, systemd and the cluster have variables of these names too.
      PATH: /bin:${OPT:-/opt}
      HOME: /home/${NAME}
      PORT: ${WEB_PORT}
      HTTP_PROXY: http://${NAME}.invalid
    env_file: [words.env]
    healthcheck:
      test: [CMD, sh, -c, 'test "$$1" = "$$PASSWORD"', sh, "${PASSWORD}"]
      interval: 1s

  entrypoint:
    <<: *common
    entrypoint: [probe, "a b", '"', $$A, "%i", "${PASSWORD}"]

  no-entrypoint:
    <<: *common
    entrypoint: ""
    command: [probe, alone]

  mounts:
    <<: *common
    volumes:
      - data:/seeded
      - data:/again:ro
      - /anonymous
      - ./conf:/conf:ro
      - ./conf/app.conf:/etc/app.conf:ro
      - ./absent:/absent
      - /srv/parity/with space:/host
      - { type: tmpfs, target: /scratch, tmpfs: { size: 1m } }
    tmpfs: /cache
    shm_size: 32m
    secrets: [token, { source: token, target: renamed }]
    configs: [{ source: inline, target: /etc/inline.conf }]

  confined:
    <<: *common
    container_name: own-name
    hostname: own-host
    user: "999:999"
    group_add: ["44"]
    working_dir: /seeded
    read_only: true
    cap_drop: [ALL]
    cap_add: [CHOWN]
    security_opt: ["no-new-privileges:true"]
    # Without nproc, podman 4.3 asks for more processes than a machine of the lab may grant.
    ulimits: { nproc: 4096, nofile: { soft: 1000, hard: 2000 } }
    sysctls: { net.core.somaxconn: 512 }
    extra_hosts: ["elsewhere:192.0.2.1"]
    labels: { rule: "Host(`${NAME}.example`) && 100%" }
    networks:
      default:
      back: { aliases: [nickname] }

  hidden:
    <<: *common
    cap_drop: [KILL]
    networks: { back: { ipv4_address: 10.77.0.7 } }

  sidecar:
    <<: *common
    network_mode: service:defaults

  debug:
    <<: *common
    profiles: [debug]

volumes:
  data:
networks:
  back: { ipam: { config: [{ subnet: 10.77.0.0/24 }] } }
secrets:
  token: { file: ./token.txt }
configs:
  inline: { content: "price=5$$ for ${NAME}" }
