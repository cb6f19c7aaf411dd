package sql

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lib/pq"
)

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
