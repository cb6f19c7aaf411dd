package sql

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql/driver"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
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

// stableScans makes PostgreSQL return an unchanged table's rows in the same order each
// time. Otherwise a scan of a large table begins where another one is.
const stableScans = `SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN ('synchronize_seqscans', 'max_parallel_workers_per_gather')`

// newPostgres reads pgJDBC's parameters.
func newPostgres(u jdbcURL, user, password string) (*server, error) {
	p := u.params
	// Not pq.NewConfig, which reads the PG* variables: a JDBC URL does not depend on them.
	config := pq.Config{
		User: user, Password: password, Database: cmp.Or(u.database, user), Options: p.take("options"),
		ApplicationName: cmp.Or(p.take("ApplicationName"), "sluice"), ClientEncoding: "UTF8", Datestyle: "ISO, MDY",
		SSLRootCert: p.take("sslrootcert"), SSLCert: p.take("sslcert"), SSLKey: p.take("sslkey"), SSLSNI: true,
		MinProtocolVersion: pq.ProtocolVersion30, MaxProtocolVersion: pq.ProtocolVersion30,
		Runtime: map[string]string{"TimeZone": sessionZone()},
	}
	if schema := p.take("currentSchema"); schema != "" {
		config.Runtime["search_path"] = schema
	}
	switch strings.ToLower(p.take("targetServerType")) {
	case "primary", "master":
		config.TargetSessionAttrs = pq.TargetSessionAttrsPrimary
	case "secondary", "slave":
		config.TargetSessionAttrs = pq.TargetSessionAttrsStandby
	}
	var err error
	if config.SSLMode, err = postgresSSLMode(p); err != nil {
		return nil, err
	}
	timeout, err := p.connectTimeout(time.Second)
	return &server{hosts: u.hosts, connectTimeout: timeout, postgres: true, connect: func(ctx context.Context, address string, dial dialer) (driver.Conn, error) {
		c := config.Clone()
		host, port, _ := net.SplitHostPort(address) // parseURL made it
		n, _ := strconv.ParseUint(port, 10, 16)
		c.Host, c.Port = host, uint16(n)
		connector, err := pq.NewConnectorConfig(c)
		if err != nil {
			return nil, err
		}
		connector.Dialer(dial)
		return connector.Connect(ctx)
	}}, err
}

func postgresSSLMode(p params) (pq.SSLMode, error) {
	implied := "prefer"
	if value, set := p["ssl"]; set && (value == "" || strings.EqualFold(value, "true")) {
		implied = "verify-full"
	}
	p.take("ssl")
	mode := strings.ToLower(cmp.Or(p.take("sslmode"), implied))
	if !slices.Contains([]string{"disable", "allow", "prefer", "require", "verify-ca", "verify-full"}, mode) {
		return "", errors.New("sslmode must be disable, allow, prefer, require, verify-ca or verify-full")
	}
	switch p["sslfactory"] {
	case "org.postgresql.ssl.NonValidatingFactory":
		if p.take("sslfactory"); strings.HasPrefix(mode, "verify") {
			mode = "require"
		}
	case "org.postgresql.ssl.DefaultJavaSSLFactory", "org.postgresql.ssl.LibPQFactory":
		p.take("sslfactory")
	}
	return pq.SSLMode(mode), nil
}

// sessionZone is the local time zone as PostgreSQL names it. pgJDBC sets it too, and the
// times in the plugin's queries and status files are meant in it.
func sessionZone() string {
	name := time.Local.String()
	if name == "Local" {
		name, _ = os.Readlink("/etc/localtime")
	}
	if _, after, ok := strings.Cut(name, "zoneinfo/"); ok {
		name = after
	}
	if _, err := time.LoadLocation(name); err == nil && name != "" {
		return name
	}
	_, offset := time.Now().Zone()
	sign := "-" // POSIX counts westwards
	if offset < 0 {
		sign, offset = "+", -offset
	}
	return fmt.Sprintf("UTC%s%02d:%02d", sign, offset/3600, offset/60%60)
}

// tlsMode is Connector/J's sslMode.
type tlsMode int

const (
	tlsDisabled tlsMode = iota
	tlsPreferred
	tlsRequired
	tlsVerifyCA
	tlsVerifyIdentity
)

// tlsModes has MySQL's names and MariaDB's.
var tlsModes = map[string]tlsMode{
	"disabled": tlsDisabled, "preferred": tlsPreferred, "required": tlsRequired, "verify_ca": tlsVerifyCA, "verify_identity": tlsVerifyIdentity,
	"disable": tlsDisabled, "trust": tlsRequired, "verify-ca": tlsVerifyCA, "verify-full": tlsVerifyIdentity,
}

// newMySQL reads the parameters of MySQL's and MariaDB's Connector/J.
func newMySQL(u jdbcURL, user, password string) (*server, error) {
	p := u.params
	config := mysql.NewConfig()
	config.User, config.Passwd, config.DBName, config.Net = user, password, u.database, "tcp"
	config.Logger = &mysql.NopLogger{} // it would write to stderr what it also returns
	if err := config.Apply(mysql.TinyInt1IsBool(p.flag("tinyInt1isBit", true))); err != nil {
		return nil, err
	}
	if variables := p.take("sessionVariables"); variables != "" {
		name, value, _ := strings.Cut(variables, "=") // the driver sends SET name = value
		config.Params = map[string]string{name: value}
	}
	mode, err := mysqlTLSMode(u)
	if err != nil {
		return nil, err
	}
	secure, err := mysqlTLS(p, mode)
	if err != nil {
		return nil, err
	}
	timeout, err := p.connectTimeout(time.Millisecond)
	return &server{hosts: u.hosts, connectTimeout: timeout, connect: func(ctx context.Context, address string, dial dialer) (driver.Conn, error) {
		c := config.Clone()
		c.Addr, c.DialFunc, c.AllowFallbackToPlaintext = address, dial, mode == tlsPreferred
		if c.TLS = nil; secure != nil {
			host, _, _ := net.SplitHostPort(address)
			c.TLS = trust.ForHost(secure, host)
		}
		conn, err := connectMySQL(ctx, c)
		if err != nil && mode == tlsPreferred && strings.Contains(err.Error(), "tls: ") {
			c.TLS = nil // MySQL 5.7 may offer only versions and ciphers that Go refuses
			return connectMySQL(ctx, c)
		}
		return conn, err
	}}, err
}

func connectMySQL(ctx context.Context, c *mysql.Config) (driver.Conn, error) {
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, err
	}
	return connector.Connect(ctx)
}

func mysqlTLSMode(u jdbcURL) (tlsMode, error) {
	p, maria := u.params, u.scheme == "mariadb"
	use, require, verify := p.flag("useSSL", !maria), p.flag("requireSSL", false), p.flag("verifyServerCertificate", false)
	trustAny, anyHost := p.flag("trustServerCertificate", false), p.flag("disableSslHostnameVerification", false)
	if name := p.take("sslMode"); name != "" {
		mode, ok := tlsModes[strings.ToLower(name)]
		if !ok {
			return 0, errors.New("sslMode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY")
		}
		return mode, nil
	}
	switch {
	case !use:
		return tlsDisabled, nil
	case maria && !trustAny && !anyHost:
		return tlsVerifyIdentity, nil
	case verify, maria && !trustAny:
		return tlsVerifyCA, nil
	case require, maria:
		return tlsRequired, nil
	}
	return tlsPreferred, nil
}

func mysqlTLS(p params, mode tlsMode) (*tls.Config, error) {
	file := func(names ...string) string {
		return strings.TrimPrefix(strings.TrimPrefix(p.take(names...), "file:"), "//")
	}
	truststore, trustPassword := file("trustCertificateKeyStoreUrl", "serverSslCert", "trustStore"), p.take("trustCertificateKeyStorePassword", "trustStorePassword")
	keystore, keyPassword := file("clientCertificateKeyStoreUrl", "keyStore"), p.take("clientCertificateKeyStorePassword", "keyStorePassword")
	if mode == tlsDisabled {
		return nil, nil
	}
	config := &tls.Config{InsecureSkipVerify: mode != tlsVerifyIdentity}
	if truststore != "" && mode >= tlsVerifyCA {
		var err error
		if config.RootCAs, err = keystores.LoadTruststore(truststore, trustPassword); err != nil {
			return nil, fmt.Errorf("truststore: %w", err)
		}
	}
	if keystore != "" {
		certificate, err := keystores.LoadKeystore(keystore, keyPassword)
		if err != nil {
			return nil, fmt.Errorf("keystore: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	if mode == tlsVerifyCA {
		trust.AnyHost(config)
	}
	return config, nil
}
