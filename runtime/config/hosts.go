package config

import (
	"fmt"
	"strings"
	"unicode"
)

func httpHosts(n *Node, v string) error {
	n.HTTPHosts = nil
	for _, name := range strings.FieldsFunc(v, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		if strings.ContainsAny(name, ":/*") {
			return fmt.Errorf("%q is not a host name: give names without scheme, port or wildcard, such as sluice.example.com", name)
		}
		n.HTTPHosts = append(n.HTTPHosts, strings.TrimSuffix(name, "."))
	}
	return nil
}
