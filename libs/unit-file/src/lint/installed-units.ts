/** Services that distributions and machine images commonly install. */

const names = new Set(
  `apache2 apparmor auditd autofs avahi-daemon bind9 bluetooth caddy ceph chrony chronyd cloud-init collectd consul
   containerd cri-o cron crond crio cups dbus dhcpcd dnsmasq docker dovecot elasticsearch etcd etcd2 exim4 fail2ban firewalld
   flanneld fleet fleetd fluentd fstrim getty glusterd grafana-server haproxy httpd influxdb iptables iscsid keepalived
   kubelet libvirtd lighttpd locksmithd logrotate lvm2-monitor mariadb memcached mongod multipathd munin-node mysql mysqld
   named networkd networking NetworkManager nfs-server nftables nginx node_exporter nslcd ntp ntpd openvpn php-fpm podman
   polkit postfix postgresql prometheus puppet rabbitmq-server redis redis-server rpcbind rsyslog rsyslogd salt-minion samba
   slapd smartd smbd snapd snmpd squid ssh sshd sssd strongswan sysstat syslog syslog-ng telegraf tor udev unbound
   update-engine varnish vault vsftpd wpa_supplicant zabbix-agent zookeeper`.split(/\s+/),
)

/** Whether machines commonly have a unit of this name installed. */
export function isCommonHostUnit(name: string): boolean {
  const stem = name.replace(/(?:@.*)?\.[a-z]+$/, '')
  return stem.startsWith('systemd-') || names.has(stem)
}
