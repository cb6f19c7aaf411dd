package clientprops

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/topologies/configs"
)

// serverForm is what the Java client takes for a server: an optional listener name
// such as PLAINTEXT://, a host (IPv6 with or without brackets), and a port.
var serverForm = regexp.MustCompile(`^(?:[\w.-]*://)?\[?([\w%.:-]*)\]?:(\d+)$`)

func bootstrapServers(c *Client, s string) error {
	for _, server := range configs.Members(s) {
		m := serverForm.FindStringSubmatch(server)
		if m == nil {
			return fmt.Errorf("%q: want host:port, host:port", server)
		}
		if _, err := strconv.ParseUint(m[2], 10, 16); err != nil {
			return fmt.Errorf("%q: want a port of at most 65535", server)
		}
		c.Servers = append(c.Servers, net.JoinHostPort(cmp.Or(m[1], "localhost"), m[2]))
	}
	if len(c.Servers) == 0 {
		return fmt.Errorf("%q: want host:port, host:port", s)
	}
	c.Options = append(c.Options, kgo.SeedBrokers(c.Servers...))
	return nil
}
