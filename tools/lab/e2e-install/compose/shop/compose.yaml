# A database, a migration and a web server. The lab's image of PostgreSQL also has busybox's web server.
x-client: &client
  image: postgres
  environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: "${DB_PASSWORD}" }
  x-fleet: { MinReadySec: 1, DrainSec: 0 }

services:
  db:
    image: postgres
    restart: unless-stopped
    environment: { POSTGRES_PASSWORD: "${DB_PASSWORD}" }
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: pg_isready -h 127.0.0.1 -U postgres, interval: 1s, retries: 60 }
    x-fleet: { MinReadySec: 1, DrainSec: 0 }

  migrate:
    <<: *client
    command: sh -c 'cat /migrations/*.sql | psql -v ON_ERROR_STOP=1'
    volumes: ["./migrations:/migrations:ro"]
    depends_on: { db: { condition: service_healthy } }

  web:
    <<: *client
    restart: unless-stopped
    command: httpd -f -h /site
    init: true
    ports: ["8080:80"]
    volumes: ["./site:/site:ro", "./uploads:/uploads"]
    depends_on: { migrate: { condition: service_completed_successfully } }

volumes:
  data:
