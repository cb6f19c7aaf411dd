package topologies

import (
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// socket is one address that a source listens on.
type socket struct {
	network, host string
	port          int
	property      string // that names the port
}

// socketsOf lists the fixed ports of a source of any kind.
func socketsOf(c *Component) (sockets []socket) {
	one := socket{network: "tcp", property: "port"}
	if _, ok := c.Kind.Property("ports"); ok {
		one.property = "ports"
	} else if _, ok := c.Kind.Property("port"); !ok {
		return nil
	}
	if _, ok := c.Kind.Property("bind"); ok {
		one.host = c.Settings.String("bind")
	} else if c.Kind.Factory != nil {
		return nil // a custom source may connect to its port
	} else {
		one.host = c.Settings.String("host")
	}
	if one.host = strings.Trim(one.host, " \t[]"); strings.EqualFold(one.host, "localhost") {
		one.host = "127.0.0.1"
	}
	if strings.HasSuffix(c.Kind.Name, "udp") {
		one.network = "udp"
	}
	for _, text := range c.Settings.List(one.property) {
		if one.port, _ = strconv.Atoi(text); one.port > 0 {
			sockets = append(sockets, one)
		}
	}
	return sockets
}

// ports refuses two sources of an agent on one port.
func (v *validator) ports(a *Agent) {
	type taken struct {
		socket
		by *Component
	}
	seen := map[int][]taken{}
	for i := range a.Sources {
		c := &a.Sources[i]
		if c.Kind == nil {
			continue
		}
		for _, s := range socketsOf(c) {
			for _, other := range seen[s.port] {
				if other.by != c && other.network == s.network && (other.host == s.host || everywhere(other.host) || everywhere(s.host)) {
					f := v.add("SL0338", Error, c.place(s.property), len(c.Settings.String(s.property)), "source %q needs %s port %d, which source %q already uses", c.Name, s.network, s.port, other.by.Name)
					f.Related = []Related{{Pos: other.by.place(other.property), Text: "taken here"}}
					f.Flume = "retry every three seconds forever"
					break
				}
			}
			seen[s.port] = append(seen[s.port], taken{s, c})
		}
	}
}

var (
	hostName   = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.-]*$`)
	dottedQuad = regexp.MustCompile(`^\d+(\.\d+){3,}$`)
)

// isHost says whether text is an IP address, or could be resolved to one.
func isHost(text string) bool {
	if inner, ok := strings.CutPrefix(text, "["); ok {
		_, err := netip.ParseAddr(strings.TrimSuffix(inner, "]"))
		return err == nil
	}
	_, err := netip.ParseAddr(text)
	return err == nil || len(text) <= 254 && hostName.MatchString(text) && !dottedQuad.MatchString(text)
}

// places refuses hosts and paths that exist on no machine.
func (v *validator) places(category kinds.Category, c *Component) {
	if c.Kind == nil {
		return
	}
	for name, value := range c.Settings.Values() {
		p, ok := c.Kind.Property(name)
		if !ok || p.Support == kinds.Ignored {
			continue
		}
		text, why, hint := strings.TrimSpace(value.Text), "", ""
		switch {
		case name == "bind" || c.Kind.Factory == nil && (name == "host" || name == "hostname"):
			if text != "" && !isHost(text) {
				why, hint = "is not a host name or IP address", "write the host alone, without port, scheme or comment"
			}
		case (p.Type == kinds.Path || name == "command" || name == "shell") && strings.ContainsRune(text, 0):
			why = "contains a NUL character"
		case p.Type == kinds.Path && !strings.HasPrefix(name, "filegroups.") && longName.MatchString(text):
			why = "has a name of more than 255 characters"
		}
		if why != "" {
			v.atValue("SL0309", Error, value, "%s: %s = %s %s", title(category, c.Name), name, quoted(value), why).Hint = hint
		}
	}
}

var longName = regexp.MustCompile(`[^/]{256}`)
