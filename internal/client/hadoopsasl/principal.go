package hadoopsasl

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/client/kerberos"
)

const keyNameNodePrincipal = "dfs.namenode.kerberos.principal"

// checkNameNode compares the principal that the server at host claims, which has no realm,
// with the configuration. It returns the principal to get a ticket for. Without this check
// any holder of a service key in the realm could pose as the NameNode.
func (c *Client) checkNameNode(ctx context.Context, claimed kerberos.Principal, host string) (kerberos.Principal, error) {
	const keyPattern = keyNameNodePrincipal + ".pattern"
	var configured kerberos.Principal
	if text := c.conf.Get(keyNameNodePrincipal); text != "" {
		var err error
		if configured, err = kerberos.ParsePrincipal(text); err != nil {
			return claimed, c.conf.Errorf(keyNameNodePrincipal, "%v", err)
		}
	}
	claimed.Realm = configured.Realm

	if pattern := c.conf.Get(keyPattern); pattern != "" {
		glob, err := compileGlob(pattern)
		if err != nil {
			return claimed, c.conf.Errorf(keyPattern, "%q is not a glob pattern", pattern)
		}
		if claimed.Realm == "" {
			if claimed.Realm, err = c.login.RealmOf(ctx, claimed.Instance); err != nil {
				return claimed, err
			}
		}
		if !glob.MatchString(claimed.String()) {
			return claimed, fmt.Errorf("the server claims the Kerberos principal %q, which does not match %s = %q", claimed, keyPattern, pattern)
		}
		return claimed, nil
	}
	if configured.Name == "" {
		return claimed, fmt.Errorf("the server claims the Kerberos principal %q, but %s is not set; put the cluster's hdfs-site.xml into HADOOP_CONF_DIR", claimed, keyNameNodePrincipal)
	}
	matches := func(name string) bool { return configured.OnHost(name) == claimed }
	if matches(host) || configured.Instance == kerberos.HostPlaceholder && slices.ContainsFunc(kerberos.CanonicalNames(ctx, host), matches) {
		return claimed, nil
	}
	return claimed, fmt.Errorf("the server claims the Kerberos principal %q, but %s expects %q; check that setting and the NameNode's host name", claimed, keyNameNodePrincipal, configured.OnHost(host))
}

// compileGlob translates Hadoop's glob syntax: * ? [set] [!set] {a,b} and \ to escape.
func compileGlob(pattern string) (*regexp.Regexp, error) {
	var out strings.Builder
	braces, inSet := 0, false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\' && i+1 < len(pattern):
			i++
			out.WriteString(regexp.QuoteMeta(pattern[i : i+1]))
		case inSet && c == '!' && pattern[i-1] == '[':
			out.WriteByte('^')
		case inSet || c == '[':
			inSet = c != ']'
			out.WriteByte(c)
		case c == '*':
			out.WriteString(".*")
		case c == '?':
			out.WriteByte('.')
		case c == '{':
			braces++
			out.WriteString("(?:")
		case c == ',' && braces > 0:
			out.WriteByte('|')
		case c == '}' && braces > 0:
			braces--
			out.WriteByte(')')
		default:
			out.WriteString(regexp.QuoteMeta(pattern[i : i+1]))
		}
	}
	return regexp.Compile("^(?:" + out.String() + ")$")
}
