package rpc

import (
	"context"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"time"
)

// ipFilter is Flume's ipFilterRules: the first rule that fits decides, and who fits
// none may come in.
type ipFilter []ipRule

type ipRule struct {
	allow   bool
	name    bool // the pattern is of a host name
	pattern string
}

func parseIPFilter(text string) (ipFilter, error) {
	var f ipFilter
	for rule := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(rule) == "" {
			continue
		}
		parts := strings.SplitN(strings.TrimSpace(rule), ":", 3)
		if len(parts) != 3 || parts[0] != "allow" && parts[0] != "deny" || parts[1] != "ip" && parts[1] != "name" || parts[2] == "" {
			return nil, fmt.Errorf("invalid rule %q: expected allow or deny, then ip or name, then a pattern, as in allow:ip:10.0.*", rule)
		}
		r := ipRule{parts[0] == "allow", parts[1] == "name", parts[2]}
		if _, err := path.Match(r.pattern, ""); err != nil {
			return nil, fmt.Errorf("invalid rule %q: malformed pattern", rule)
		}
		f = append(f, r)
	}
	if f == nil {
		return nil, fmt.Errorf("is missing: ipFilter needs rules, as in allow:ip:127.*,deny:ip:*")
	}
	return f, nil
}

// namesWithin bounds how long names of a client are looked for.
const namesWithin = 5 * time.Second

func (f ipFilter) allows(ctx context.Context, addr net.Addr) bool {
	if f == nil {
		return true
	}
	host, _, err := net.SplitHostPort(addr.String())
	if err != nil {
		return false
	}
	var names []string
	looked := false
	for _, r := range f {
		if !r.name {
			if fits(r.pattern, host) {
				return r.allow
			}
			continue
		}
		if !looked {
			ctx, cancel := context.WithTimeout(ctx, namesWithin)
			names = namesOf(ctx, host)
			cancel()
			looked = true
		}
		for _, n := range names {
			if fits(r.pattern, strings.TrimSuffix(n, ".")) {
				return r.allow
			}
		}
	}
	return true
}

// namesOf are the host names of an address. Whoever has the address may name it as he
// likes: a name counts only if it leads back to it. Who has none fits no pattern.
func namesOf(ctx context.Context, host string) (names []string) {
	if ip := net.ParseIP(host); ip != nil && ip.IsLoopback() {
		names = append(names, "localhost")
	}
	claimed, _ := net.DefaultResolver.LookupAddr(ctx, host)
	for _, name := range claimed {
		if back, err := net.DefaultResolver.LookupHost(ctx, name); err == nil && slices.Contains(back, host) {
			names = append(names, name)
		}
	}
	return names
}

// fits says whether a pattern with * is that of text. Neither holds a slash.
func fits(pattern, text string) bool {
	ok, err := path.Match(pattern, text)
	return ok && err == nil
}
