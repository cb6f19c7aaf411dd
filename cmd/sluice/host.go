package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/runtime/config"
)

// httpHosts lists the host names under which the admin API answers: the node's, the
// machine's, those that the node listens on or advertises, and --http-hosts.
func httpHosts(c config.Node) []string {
	hosts := append([]string{c.Name}, c.HTTPHosts...)
	if name, err := os.Hostname(); err == nil {
		short, _, _ := strings.Cut(name, ".")
		hosts = append(hosts, name, short)
	}
	addrs := []string{c.HTTP, c.Cluster.Advertise}
	listeners, _ := c.Kafka.Listeners() // checked when the settings were read
	for _, l := range listeners {
		addrs = append(addrs, l.Advertise)
	}
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// serviceSettings returns the path of sluice.yaml in the directory that systemd names
// for a unit's ConfigurationDirectory=, or "" if there is no such file.
func serviceSettings() string {
	for _, dir := range filepath.SplitList(os.Getenv("CONFIGURATION_DIRECTORY")) {
		path := filepath.Join(dir, "sluice.yaml")
		// An unreadable file is returned too: reading it reports the error.
		if _, err := os.Lstat(path); !os.IsNotExist(err) {
			return path
		}
	}
	return ""
}
