package sql

import (
	"context"
	"crypto/tls"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
)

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
