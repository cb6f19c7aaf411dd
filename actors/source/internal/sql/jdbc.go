package sql

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

// jdbcURL is a parsed connection URL.
type jdbcURL struct {
	scheme   string   // postgresql, mysql or mariadb
	hosts    []string // host:port, in the order in which they are tried
	database string
	params   params
}

var defaultPorts = map[string]string{"postgresql": "5432", "mysql": "3306", "mariadb": "3306"}

var (
	jdbcScheme = regexp.MustCompile(`^(?i)jdbc:([a-z0-9-]+):`)
	// failoverMode is as in jdbc:mysql:replication://. A reader needs only the hosts.
	failoverMode = regexp.MustCompile(`^(?i)(loadbalance|replication|sequential|failover|aurora)://`)
	hostName     = regexp.MustCompile(`^[\pL\pN_.:%-]+$`)
)

// parseURL's errors do not quote text, which may hold a password.
func parseURL(text string) (jdbcURL, error) {
	m := jdbcScheme.FindStringSubmatch(text)
	if m == nil {
		return jdbcURL{}, errors.New("want a JDBC URL such as jdbc:postgresql://host:5432/database or jdbc:mysql://host:3306/database")
	}
	u := jdbcURL{scheme: strings.ToLower(m[1]), params: params{}}
	if defaultPorts[u.scheme] == "" {
		return u, fmt.Errorf("sluice has drivers for postgresql, mysql and mariadb, not for %s; install Java, and put the jars of "+
			"flume-ng-sql-source and of the JDBC driver into plugins.d, so that org.keedio.flume.source.SQLSource runs as a Java plugin", u.scheme)
	}
	rest, query, _ := strings.Cut(failoverMode.ReplaceAllString(text[len(m[0]):], "//"), "?")
	var hosts string
	if after, ok := strings.CutPrefix(rest, "//"); ok {
		hosts, rest, _ = strings.Cut(after, "/")
	}
	if strings.Contains(hosts+rest, "@") {
		return u, errors.New("it holds credentials before the host; move them to hibernate.connection.user and hibernate.connection.password")
	}
	if strings.Contains(rest, "=") && strings.ContainsAny(rest, ";&") {
		return u, errors.New("it has parameters in the database name; write them after it as ?name=value&name=value")
	}
	u.database = unescape(rest, url.PathUnescape)
	for i, entry := range strings.Split(hosts, ",") {
		host, port, err := net.SplitHostPort(entry)
		if err != nil {
			host, port = strings.Trim(entry, "[]"), defaultPorts[u.scheme]
		}
		host = cmp.Or(host, "localhost")
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || !hostName.MatchString(host) {
			return u, fmt.Errorf("host %d is not host or host:port with a port from 1 to 65535", i+1)
		}
		u.hosts = append(u.hosts, net.JoinHostPort(host, port))
	}
	// URLs are often copied from XML.
	for pair := range strings.SplitSeq(strings.ReplaceAll(query, "&amp;", "&"), "&") {
		if name, value, _ := strings.Cut(pair, "="); name != "" {
			u.params[strings.ToLower(name)] = unescape(value, url.QueryUnescape)
		}
	}
	return u, nil
}

// unescape leaves text with a stray % as it is.
func unescape(text string, decode func(string) (string, error)) string {
	if decoded, err := decode(text); err == nil {
		return decoded
	}
	return text
}

// String names the database, without parameters and so without secrets.
func (u jdbcURL) String() string { return strings.Join(u.hosts, ",") + "/" + u.database }

// params are a driver's parameters by lower-case name. Reading one removes it, so
// that those left over can be reported.
type params map[string]string

// take returns the first of names that is set.
func (p params) take(names ...string) (value string) {
	for _, name := range names {
		name = strings.ToLower(name)
		value = cmp.Or(value, p[name])
		delete(p, name)
	}
	return value
}

func (p params) flag(name string, otherwise bool) bool {
	if value := strings.ToLower(p.take(name)); value != "" {
		return value == "true" || value == "yes" || value == "1"
	}
	return otherwise
}

const defaultConnectTimeout = 10 * time.Second

func (p params) connectTimeout(unit time.Duration) (time.Duration, error) {
	n, err := strconv.ParseUint(cmp.Or(p.take("connectTimeout"), "0"), 10, 31)
	if err != nil {
		return 0, errors.New("connectTimeout is not a whole number")
	}
	return cmp.Or(time.Duration(n)*unit, defaultConnectTimeout), nil
}

// protective matches parameters that must not be ignored: the connection would be less
// protected than the URL says, or go elsewhere.
var protective = regexp.MustCompile(`^(sslfactory|sslhostnameverifier|sslpassword(callback)?|socketfactory|socksproxyhost|gssencmode|channelbinding|requireauth|authenticationpluginclassname|localsocket|pipe)$`)

// rest returns the names of the parameters that no driver took.
func (p params) rest() ([]string, error) {
	names := slices.Sorted(maps.Keys(p))
	for i, name := range names {
		if value := strings.ToLower(p[name]); protective.MatchString(name) && !slices.Contains([]string{"disable", "allow", "prefer"}, value) {
			return nil, fmt.Errorf("the parameter %s is not supported; remove it, and see docs/pipelines/sql-source.md for the TLS parameters", name)
		}
		names[i] = servertext.OneLine(name)
	}
	return names, nil
}
