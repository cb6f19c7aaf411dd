package certs

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// keyLocation is a PEM key in a file of its own, beside the certificates in
// ssl.keystore.location. Apache Kafka has no such config; the name is librdkafka's.
const keyLocation = "ssl.key.location"

// javaSettings choose among Java's implementations. Only values that mean its standard
// behaviour are accepted. A store's format is recognised by its content.
var javaSettings = []struct {
	key     string
	allowed []string
}{
	{"ssl.protocol", []string{"TLS", "TLSv1.2", "TLSv1.3"}},
	{"ssl.provider", []string{"SunJSSE"}},
	{"ssl.keymanager.algorithm", []string{"SunX509", "NewSunX509", "PKIX"}},
	{"ssl.trustmanager.algorithm", []string{"PKIX", "SunX509"}},
	{"ssl.keystore.type", []string{"JKS", "PKCS12", "PEM"}},
	{"ssl.truststore.type", []string{"JKS", "PKCS12", "PEM"}},
	{"ssl.engine.factory.class", []string{"org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"}},
	{"ssl.allow.dn.changes", []string{"true", "false"}},
	{"ssl.allow.san.changes", []string{"true", "false"}},
}

// lookup trims the value, as Kafka does.
func lookup(p security.Props, key string) (value, name string) {
	value, name, _ = p.Lookup(key)
	return strings.TrimSpace(value), name
}

func valueOf(p security.Props, key string) string { return strings.TrimSpace(p.Get(key)) }

func list(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' })
}

func checkJavaSettings(p security.Props) error {
	for _, s := range javaSettings {
		value, name := lookup(p, s.key)
		if value != "" && !slices.ContainsFunc(s.allowed, func(a string) bool { return strings.EqualFold(a, value) }) {
			return fmt.Errorf("%s: %q is not supported; use %s, or remove it", name, value, strings.Join(s.allowed, " or "))
		}
	}
	return nil
}

func (s *Server) warn(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

func (s *Server) setVersions(p security.Props) error {
	value, name := lookup(p, "ssl.enabled.protocols")
	s.template.MinVersion, s.template.MaxVersion = tls.VersionTLS12, tls.VersionTLS13
	if value == "" {
		return nil
	}
	enabled := list(value)
	for _, version := range enabled {
		switch version {
		case "TLSv1.2", "TLSv1.3":
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello":
			s.warn("%s: %s is obsolete and stays off", name, version)
		default:
			return fmt.Errorf("%s: unknown version %q; use TLSv1.2, TLSv1.3 or both", name, version)
		}
	}
	if !s.keepVersions(slices.Contains(enabled, "TLSv1.2"), slices.Contains(enabled, "TLSv1.3")) {
		return fmt.Errorf("%s enables neither TLSv1.2 nor TLSv1.3; no other protocol is supported", name)
	}
	return nil
}

// keepVersions turns the others off, and reports whether one is left.
func (s *Server) keepVersions(v12, v13 bool) bool {
	if !v12 {
		s.template.MinVersion = tls.VersionTLS13
	}
	if !v13 {
		s.template.MaxVersion = tls.VersionTLS12
	}
	return s.template.MinVersion <= s.template.MaxVersion
}

// setCipherSuites never lets a suite be used that the list leaves out. crypto/tls chooses
// those of TLS 1.3 itself, AES-128-GCM first, so that version needs this one in the list.
func (s *Server) setCipherSuites(p security.Props) error {
	value, name := lookup(p, "ssl.cipher.suites")
	if value == "" {
		return nil
	}
	var allowed []uint16
	suites := tls.CipherSuites()
	for _, wanted := range list(value) {
		i := slices.IndexFunc(suites, func(c *tls.CipherSuite) bool { return c.Name == wanted })
		if i < 0 {
			s.warn("%s: %q is unknown or insecure, and stays off", name, wanted)
			continue
		}
		allowed = append(allowed, suites[i].ID)
		if slices.Contains(suites[i].SupportedVersions, tls.VersionTLS12) {
			s.template.CipherSuites = append(s.template.CipherSuites, suites[i].ID)
		}
	}
	v13 := slices.Contains(allowed, tls.TLS_AES_128_GCM_SHA256)
	if !v13 && s.template.MaxVersion == tls.VersionTLS13 {
		s.warn("%s lacks TLS_AES_128_GCM_SHA256, so TLSv1.3 is off", name)
	}
	if !s.keepVersions(len(s.template.CipherSuites) > 0, v13) {
		return fmt.Errorf("%s has no usable suite: TLSv1.3 needs TLS_AES_128_GCM_SHA256, and TLSv1.2 one that starts with TLS_ECDHE_", name)
	}
	s.template.VerifyConnection = func(state tls.ConnectionState) error {
		if !slices.Contains(allowed, state.CipherSuite) {
			return fmt.Errorf("the client prefers %s, which is not in %s", tls.CipherSuiteName(state.CipherSuite), name)
		}
		return nil
	}
	return nil
}

func (s *Server) setRules(p security.Props) (err error) {
	value, name := lookup(p, "ssl.principal.mapping.rules")
	value = cmp.Or(value, "DEFAULT")
	if s.rules, err = parseRules(value); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func (s *Server) loadKeystore(p security.Props) error {
	from, err := keystoreSource(p)
	if err != nil {
		return err
	}
	passwords := slices.DeleteFunc([]string{valueOf(p, "ssl.key.password"), valueOf(p, "ssl.keystore.password")}, func(s string) bool { return s == "" })
	if len(passwords) == 0 {
		passwords = []string{""}
		if len(from.paths) > 0 {
			s.warnIfReadable(from.paths[len(from.paths)-1])
		}
	}
	if s.keys, err = openKeystore(from, slices.Compact(passwords)...); err != nil {
		return err
	}
	forbidden := func(key string) bool { return strings.EqualFold(valueOf(p, key), "false") }
	s.keys.accept = sameIdentity(forbidden("ssl.allow.dn.changes"), forbidden("ssl.allow.san.changes"))
	return nil
}

// warnIfReadable does not refuse: Kubernetes mounts secrets with mode 644.
func (s *Server) warnIfReadable(path string) {
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o004 != 0 {
		s.warn("the private key in %s has no password, and every user may read the file: chmod 600", path)
	}
}

func keystoreSource(p security.Props) (source, error) {
	path, pathName := lookup(p, "ssl.keystore.location")
	keyPath, keyPathName := lookup(p, keyLocation)
	key, keyName := lookup(p, "ssl.keystore.key")
	chain, chainName := lookup(p, "ssl.keystore.certificate.chain")
	switch {
	case (key == "") != (chain == ""):
		return source{}, fmt.Errorf("%s and %s go together", keyName, chainName)
	case key != "" && path != "":
		return source{}, fmt.Errorf("set %s or %s, not both", pathName, keyName)
	case key != "":
		return source{key: keyName, inline: inlinePEM(chain + key)}, nil
	case path == "":
		return source{}, fmt.Errorf("TLS needs a certificate: set --tls-cert and --tls-key, or %s; sluice security init writes both", pathName)
	case keyPath != "" && keyPath != path && strings.TrimSuffix(keyPathName, keyLocation) == strings.TrimSuffix(pathName, "ssl.keystore.location"):
		// A listener with a keystore of its own does not inherit the node's key file.
		return source{key: pathName, paths: []string{path, keyPath}}, nil
	}
	return source{key: pathName, paths: []string{path}}, nil
}

// clientAuth reads ssl.client.auth. As in Kafka, a SASL_SSL listener obeys it only under its
// own prefix: the node-wide one is meant for SSL listeners.
func clientAuth(p security.Props, protocol security.Protocol) (tls.ClientAuthType, error) {
	value, name := lookup(p, "ssl.client.auth")
	auth, known := map[string]tls.ClientAuthType{
		"": tls.NoClientCert, "none": tls.NoClientCert, "requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert,
	}[strings.ToLower(value)]
	if !known {
		return 0, fmt.Errorf("%s: %q is not none, requested or required", name, value)
	}
	if protocol.SASL() && name == "ssl.client.auth" {
		return tls.NoClientCert, nil
	}
	return auth, nil
}

func (s *Server) setClientAuth(p security.Props, protocol security.Protocol) (err error) {
	if s.template.ClientAuth, err = clientAuth(p, protocol); err != nil {
		return err
	}
	if s.template.ClientAuth == tls.NoClientCert {
		if auth, _ := clientAuth(p, security.SSL); auth != tls.NoClientCert {
			s.warn("as in Kafka, ssl.client.auth does not apply to a SASL_SSL listener; to ask for certificates too, set listener.name.%s.ssl.client.auth", strings.ToLower(p.Listener))
		}
		return nil
	}
	path, pathName := lookup(p, "ssl.truststore.location")
	inline, inlineName := lookup(p, "ssl.truststore.certificates")
	from := source{key: pathName, paths: []string{path}}
	switch {
	case path != "" && inline != "":
		return fmt.Errorf("set %s or %s, not both", pathName, inlineName)
	case inline != "":
		from = source{key: inlineName, inline: inlinePEM(inline)}
	case path == "": // Java would trust every public CA
		return fmt.Errorf("ssl.client.auth needs the CAs that sign clients' certificates: set --tls-ca or %s", pathName)
	}
	s.trust, err = openTruststore(from, valueOf(p, "ssl.truststore.password"))
	return err
}

func (s *Server) loadCRLs(p security.Props) error {
	path, name := lookup(p, trust.CRLSetting)
	if s.trust == nil && path != "" {
		s.warn("%s has no effect on this listener's clients: it asks them for no certificate", name)
	}
	if s.trust == nil {
		return nil
	}
	return s.openCRLs(name, path)
}
