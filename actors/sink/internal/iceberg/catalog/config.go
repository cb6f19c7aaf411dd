package catalog

import (
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/topologies"
)

// Config says where tables are. Without a URL they lie in the directory Warehouse.
type Config struct {
	Warehouse string
	Namespace string // with dots between its levels
	Kerberos  kerberos.Config
	Log       *slog.Logger // may be nil
	// InUse says that an earlier run has had tables there.
	InUse bool

	// The rest is for a REST catalog, and is named after the settings catalog.*.
	URL                              string
	Token                            string
	Credential, TokenEndpoint, Scope string
	SigningName, SigningRegion       string
	Headers                          http.Header
	CAFile                           string
	Location                         string
	OwnCredentials                   bool // catalog.vendedCredentials is false
}

// ReadConfig reports mistakes with s.Fail.
func ReadConfig(s topologies.Settings) Config {
	text := func(name string) string { return strings.TrimSpace(s.String(name)) }
	c := Config{
		Warehouse: s.Path("warehouse"), Namespace: text("namespace"), URL: text("catalog"),
		Kerberos: kerberos.Config{Principal: text("kerberosPrincipal"), Keytab: s.Path("kerberosKeytab")},
		Token:    text("catalog.token"), Credential: text("catalog.credential"),
		TokenEndpoint: text("catalog.tokenEndpoint"), Scope: text("catalog.scope"),
		SigningName: text("catalog.signingName"), SigningRegion: text("catalog.signingRegion"),
		Headers: http.Header{}, CAFile: s.Path("catalog.caFile"), Location: s.Path("catalog.location"),
		OwnCredentials: s.Has("catalog.vendedCredentials") && !s.Bool("catalog.vendedCredentials"),
	}
	for _, name := range s.Keys("catalog.header.") {
		c.Headers[name] = []string{text("catalog.header." + name)}
	}
	if given := s.Keys("catalog."); c.URL == "" && len(given) > 0 {
		s.Fail("catalog."+given[0], "needs catalog, the URL of a REST catalog")
	}
	c.validate(s.Fail)
	return c
}

// Open opens no connection.
func Open(c Config) (Catalog, error) {
	var mistakes []error
	c.validate(func(setting, why string) { mistakes = append(mistakes, errors.New(setting+": "+why)) })
	if len(mistakes) > 0 {
		return nil, mistakes[0]
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.URL == "" {
		return openDirectory(c)
	}
	return openREST(c)
}

var headerName = regexp.MustCompile(`^[\w-]+$`)

// validate never quotes a value, which may be a secret.
func (c Config) validate(fail func(setting, why string)) {
	check := func(setting string, err error) {
		if err != nil {
			fail(setting, err.Error())
		}
	}
	if slices.ContainsFunc(c.levels(), func(level string) bool { return !validName(level) }) {
		fail("namespace", "want names without slashes, and one dot between them")
	}
	for setting, value := range map[string]string{"warehouse": c.Warehouse, "namespace": c.Namespace, "catalog.location": c.Location} {
		if strings.Contains(value, "%{") {
			fail(setting, "it takes no escapes: each topic gets its own table, which the setting table names")
		}
	}
	if c.URL == "" {
		if c.Warehouse == "" {
			fail("warehouse", "name the directory of the tables, such as file:///srv/lake, or set catalog to the URL of a REST catalog")
			return
		}
		_, err := storage.Dir(c.Warehouse)
		check("warehouse", err)
		return
	}
	check("catalog", checkURL(c.URL))
	if c.TokenEndpoint != "" {
		check("catalog.tokenEndpoint", checkURL(c.TokenEndpoint))
	}
	if c.Location != "" {
		_, err := storage.Dir(c.Location)
		check("catalog.location", err)
	}
	switch {
	case c.Token != "" && c.Credential != "", c.SigningName != "" && c.Token+c.Credential != "":
		fail("catalog", "set only one of catalog.token, catalog.credential and catalog.signingName")
	case c.TokenEndpoint != "" && c.Credential == "":
		fail("catalog.tokenEndpoint", "needs catalog.credential")
	case c.SigningRegion != "" && c.SigningName == "":
		fail("catalog.signingRegion", "needs catalog.signingName")
	case strings.ContainsFunc(c.Token, unicode.IsControl):
		fail("catalog.token", "must be one line")
	}
	for name, values := range c.Headers {
		if !headerName.MatchString(name) || strings.ContainsFunc(strings.Join(values, ""), unicode.IsControl) {
			fail("catalog.header."+name, "want a name of letters, digits and hyphens, and a value of one line")
		}
	}
}

func (c Config) levels() []string {
	if c.Namespace == "" {
		return nil
	}
	return strings.Split(c.Namespace, ".")
}

// validName reports whether a table or a namespace can be one part of a path.
func validName(name string) bool {
	return strings.Trim(name, ".") != "" && !strings.Contains(name, "/") && !strings.ContainsFunc(name, unicode.IsControl)
}

func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		return errors.New("want http[s]://HOST[:PORT][/PATH], without a user or a query")
	}
	return nil
}

func isLoopback(u *url.URL) bool {
	address, _ := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || address.IsLoopback()
}
