package clientprops

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/topologies/configs"
)

// encrypt sets up TLS.
func (c *Client) encrypt() []mistake {
	if class := c.values["ssl.engine.factory.class"]; class != "" && short(class) != "DefaultSslEngineFactory" {
		return invalid("ssl.engine.factory.class", fmt.Sprintf("%q: Java classes cannot be loaded; set ssl.truststore.* and ssl.keystore.* instead", class))
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	c.limitVersions(config)
	wrong := slices.Concat(c.checkRevocation(config), c.trust(config), c.identify(config), c.limitCiphers(config))
	timeout := c.setupTimeout()
	c.tls, c.Options = config, append(c.Options, kgo.Dialer(trust.Dialer(stall.Dialer(timeout), config, timeout)))
	return wrong
}

// storeSetting is a setting of the truststore or keystore, else what the environment has for it.
func (c *Client) storeSetting(name string) string {
	fallback := storeFallbacks[name]
	return cmp.Or(c.values[name], jaas.FromEnvironment(os.Getenv)[fallback.property], os.Getenv(fallback.variable))
}

// trust sets which brokers are trusted; by default those that the system trusts.
func (c *Client) trust(config *tls.Config) []mistake {
	if pem := c.values["ssl.truststore.certificates"]; pem != "" {
		trusted, skipped, err := keystores.ParseTruststore(unfoldPEM(pem), "")
		if err != nil {
			return invalid("ssl.truststore.certificates", "want certificates in PEM form: the value "+err.Error())
		}
		for _, why := range skipped {
			c.remark("ssl.truststore.certificates", "is used in part: "+why)
		}
		config.RootCAs = trust.Pool(trusted)
	} else if path := c.storeSetting("ssl.truststore.location"); path != "" {
		var err error
		if config.RootCAs, err = keystores.LoadTruststore(path, c.storeSetting("ssl.truststore.password")); err != nil {
			return invalid("ssl.truststore.location", err.Error())
		}
	}
	algorithm, given := c.values["ssl.endpoint.identification.algorithm"]
	if given && algorithm == "" || strings.EqualFold(c.values["ssl.disableTLSHostnameVerification"], "true") {
		trust.AnyHost(config)
	}
	return nil
}

// identify sets the client's certificate, if it has one.
func (c *Client) identify(config *tls.Config) []mistake {
	password := cmp.Or(c.values["ssl.key.password"], c.storeSetting("ssl.keystore.password"))
	key, chain, path := c.values["ssl.keystore.key"], c.values["ssl.keystore.certificate.chain"], c.storeSetting("ssl.keystore.location")
	var certificate tls.Certificate
	var err error
	switch {
	case key != "":
		if certificate, err = keystores.ParseKeystore(unfoldPEM(key+chain), password); err != nil {
			return invalid("ssl.keystore.key", err.Error()+"; want a key in PEM form that matches ssl.keystore.certificate.chain")
		}
	case chain != "":
		return invalid("ssl.keystore.certificate.chain", "needs ssl.keystore.key")
	case path != "":
		if certificate, err = keystores.LoadKeystore(path, password); err != nil {
			return invalid("ssl.keystore.location", err.Error())
		}
	default:
		return nil
	}
	config.Certificates = []tls.Certificate{certificate}
	return nil
}

var pemBoundary = regexp.MustCompile(`\s*(-----(?:BEGIN|END) [A-Z0-9 ]+-----)\s*`)

// unfoldPEM restores the line breaks that a properties file drops from PEM text.
func unfoldPEM(text string) []byte { return []byte(pemBoundary.ReplaceAllString(text, "\n$1\n")) }

func (c *Client) limitVersions(config *tls.Config) {
	enabled := configs.Members(c.values["ssl.enabled.protocols"])
	switch v12, v13 := slices.Contains(enabled, "TLSv1.2"), slices.Contains(enabled, "TLSv1.3"); {
	case v12 && !v13:
		config.MaxVersion = tls.VersionTLS12
	case v13 && !v12:
		config.MinVersion = tls.VersionTLS13
	case !v12 && len(enabled) > 0:
		c.remark("ssl.enabled.protocols", "names only obsolete versions; TLSv1.2 and TLSv1.3 are used")
	}
}

// limitCiphers applies ssl.cipher.suites. crypto/tls does not let TLS 1.3's suites be
// chosen, so the negotiated one is also checked.
func (c *Client) limitCiphers(config *tls.Config) []mistake {
	names := configs.Members(c.values["ssl.cipher.suites"])
	if len(names) == 0 {
		return nil
	}
	var versions []uint16
	for _, suite := range tls.CipherSuites() {
		if slices.Contains(names, suite.Name) {
			config.CipherSuites = append(config.CipherSuites, suite.ID)
			versions = append(versions, suite.SupportedVersions...)
		}
	}
	if !slices.Contains(versions, tls.VersionTLS13) {
		config.MaxVersion = tls.VersionTLS12
	}
	if !slices.Contains(versions, tls.VersionTLS12) {
		config.MinVersion = tls.VersionTLS13
	}
	if config.MaxVersion != 0 && config.MaxVersion < config.MinVersion {
		return invalid("ssl.cipher.suites", "names no supported suite of an enabled TLS version; add one such as TLS_AES_128_GCM_SHA256, or remove the setting")
	}
	verify := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if !slices.Contains(config.CipherSuites, state.CipherSuite) {
			return fmt.Errorf("the broker chose %s; add it to ssl.cipher.suites", tls.CipherSuiteName(state.CipherSuite))
		}
		if verify == nil {
			return nil
		}
		return verify(state)
	}
	return nil
}

// crlMax bounds a file of revocation lists.
const crlMax = 4 << 20

// checkRevocation has config refuse revoked brokers. Each connection reads the lists again.
func (c *Client) checkRevocation(config *tls.Config) []mistake {
	path := c.values[trust.CRLSetting]
	if path == "" {
		if trust.RevocationAsked(jaas.FromEnvironment(os.Getenv)) {
			return invalid(trust.CRLSetting, fmt.Sprintf("%v; set this to a file of CRLs, or remove the option", trust.ErrNoFetching))
		}
		return nil
	}
	if _, err := readCRLs(path); err != nil {
		return invalid(trust.CRLSetting, err.Error())
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		lists, err := readCRLs(path)
		if err != nil {
			return fmt.Errorf("%s: %w", trust.CRLSetting, err)
		}
		return lists.Check(state.VerifiedChains)
	}
	return nil
}

func readCRLs(path string) (*trust.CRLs, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > crlMax) {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, crlMax>>20)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	lists, err := trust.ParseCRLs(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return lists, nil
}

// NameProtocol has a client with TLS offer an application protocol (ALPN). Call it before the first dial.
func (c *Client) NameProtocol(name string) {
	if c.tls != nil {
		c.tls.NextProtos = []string{name}
	}
}
