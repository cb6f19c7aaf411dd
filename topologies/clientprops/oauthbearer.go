package clientprops

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/kafka/oauthprops"
)

const (
	oauthPrefix  = "sasl.oauthbearer."
	oauthPackage = "org.apache.kafka.common.security.oauthbearer."
	tokenURL     = oauthPrefix + "token.endpoint.url"
)

// oauthSettings are read by newBearerMechanism.
var oauthSettings = []string{
	tokenURL, oauthPrefix + "client.credentials.client.id", oauthPrefix + "client.credentials.client.secret", oauthPrefix + "scope",
	oauthPrefix + "header.urlencode", oauthPrefix + "jwt.retriever.class", "sasl.login.callback.handler.class",
	"sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms", "sasl.login.retry.backoff.ms", "sasl.login.retry.backoff.max.ms",
	"sasl.login.refresh.window.factor",
}

// stockClasses are the classes of Kafka's that do what is done here.
var stockClasses = map[string][]string{
	"sasl.login.callback.handler.class": {"OAuthBearerLoginCallbackHandler", "secured.OAuthBearerLoginCallbackHandler"},
	oauthPrefix + "jwt.retriever.class": {"DefaultJwtRetriever", "ClientCredentialsJwtRetriever", "FileJwtRetriever"},
}

// bearerMechanism is OAUTHBEARER (RFC 7628).
type bearerMechanism struct {
	tokens     *tokenCache
	extensions string // each NAME=VALUE with its separator
}

func newBearerMechanism(c *Client, entry jaas.Entry) (sasl.Mechanism, error) {
	for _, name := range slices.Sorted(maps.Keys(c.values)) {
		class, stock := strings.CutPrefix(c.values[name], oauthPackage)
		if known := stockClasses[name]; known != nil && class != "" && (!stock || !slices.Contains(known, class)) {
			return nil, fmt.Errorf("%s: sluice runs no Java classes; use client credentials or a token file, and remove this setting", name)
		}
		if strings.HasPrefix(name, oauthPrefix+"assertion.") && class != "" {
			return nil, fmt.Errorf("%s: assertions are not supported; use client credentials or a token file", name)
		}
	}
	if c.values[tokenURL] == "" {
		return nil, errors.New("OAUTHBEARER needs " + tokenURL + "; sluice does not make Kafka's unsigned development tokens")
	}
	endpoint, err := oauthprops.NewEndpoint(c.values[tokenURL], entry.Options)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", tokenURL, err)
	}
	m := bearerMechanism{}
	if m.tokens, err = c.tokenCache(); err != nil {
		return nil, err
	}
	if m.extensions, err = extensionsOf(entry); err != nil {
		return nil, err
	}
	if endpoint.IsFile() {
		m.tokens.fetch, m.tokens.window = fileToken(endpoint), 0 // read for each login
		return m, nil
	}
	m.tokens.fetch, err = c.clientCredentials(endpoint, entry)
	return m, err
}

func (c *Client) tokenCache() (*tokenCache, error) {
	var err error
	span := func(name string, standard time.Duration) time.Duration {
		d, ok := c.Span(name)
		if !ok && c.values[name] != "" || ok && (d <= 0 || d > time.Hour) {
			err = fmt.Errorf("%s: want 1 to 3600000", name)
		}
		return cmp.Or(d, standard)
	}
	t := &tokenCache{
		lock:       make(chan struct{}, 1),
		timeout:    span("sasl.login.connect.timeout.ms", 5*time.Second) + span("sasl.login.read.timeout.ms", 5*time.Second),
		minBackoff: span("sasl.login.retry.backoff.ms", 100*time.Millisecond),
		maxBackoff: span("sasl.login.retry.backoff.max.ms", 10*time.Second),
	}
	t.window, _ = strconv.ParseFloat(cmp.Or(c.values["sasl.login.refresh.window.factor"], "0.8"), 64)
	if inRange := t.window >= 0.5 && t.window <= 1; !inRange {
		err = errors.New("sasl.login.refresh.window.factor: want 0.5 to 1.0")
	}
	return t, err
}

// clientCredentials prefers the settings of Kafka 4.1 to the older JAAS options.
func (c *Client) clientCredentials(endpoint *oauthprops.Endpoint, entry jaas.Entry) (tokenFetcher, error) {
	get := func(setting, option string) string {
		return cmp.Or(c.values[oauthPrefix+setting], strings.TrimSpace(entry.Options[option]))
	}
	id, secret := get("client.credentials.client.id", "clientId"), get("client.credentials.client.secret", "clientSecret")
	if id == "" || secret == "" {
		return nil, errors.New("OAUTHBEARER needs " + oauthPrefix + "client.credentials.client.id and .secret, or the JAAS options clientId and clientSecret")
	}
	if strings.EqualFold(c.values[oauthPrefix+"header.urlencode"], "true") {
		id, secret = url.QueryEscape(id), url.QueryEscape(secret)
	}
	form := url.Values{"grant_type": {"client_credentials"}}
	if scope := get("scope", "scope"); scope != "" {
		form.Set("scope", scope)
	}
	return grantedToken(endpoint, "Basic "+base64.StdEncoding.EncodeToString([]byte(id+":"+secret)), form), nil
}

var extensionName, extensionValue = regexp.MustCompile(`^[A-Za-z]+$`), regexp.MustCompile(`^[\x21-\x7e \t\r\n]+$`)

// extensionsOf encodes the options extension_NAME.
func extensionsOf(entry jaas.Entry) (text string, err error) {
	for _, option := range slices.Sorted(maps.Keys(entry.Options)) {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			if name == "auth" || !extensionName.MatchString(name) || !extensionValue.MatchString(entry.Options[option]) {
				return "", errors.New(`a JAAS option extension_NAME needs a NAME of letters other than "auth", and a value of printable ASCII`)
			}
			text += name + "=" + entry.Options[option] + "\x01"
		}
	}
	return text, nil
}

func (bearerMechanism) Name() string { return "OAUTHBEARER" }

func (m bearerMechanism) Authenticate(ctx context.Context, _ string) (sasl.Session, []byte, error) {
	token, err := m.tokens.get(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("no OAuth token: %w", err)
	}
	return &bearerSession{tokens: m.tokens}, []byte("n,,\x01auth=Bearer " + token + "\x01" + m.extensions + "\x01"), nil
}

type bearerSession struct {
	tokens  *tokenCache
	refused bool
}

// Challenge acknowledges the broker's error challenge, after which the broker fails the login.
func (s *bearerSession) Challenge(challenge []byte) (done bool, response []byte, err error) {
	switch {
	case s.refused:
		return false, nil, errors.New("the broker refused the OAuth token")
	case len(challenge) == 0:
		return true, nil, nil
	}
	s.refused = true
	s.tokens.refused.Store(true)
	return false, []byte{1}, nil
}

// ForHTTP returns what an HTTP client needs to be the same user as the Kafka client with
// these settings. config is nil without TLS. authorization gives that header's value: Basic
// for PLAIN and SCRAM, Bearer for OAUTHBEARER. It is nil without SASL, and for GSSAPI.
func ForHTTP(settings []Setting) (config *tls.Config, authorization func(context.Context) (string, error), err error) {
	c, err := Read(Producer, slices.DeleteFunc(slices.Clone(settings), func(s Setting) bool {
		return !slices.Contains(securitySettings, s.Name) && !strings.HasPrefix(s.Name, "sasl.")
	}))
	if err != nil {
		return nil, nil, err
	}
	// Only a client reveals what its options amount to. It connects at its first request.
	client, err := kgo.NewClient(append(c.Options, kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	config = c.tls
	built, _ := client.OptValue(kgo.SASL).([]sasl.Mechanism)
	switch name := mechanismName(c.values["sasl.mechanism"]); {
	case len(built) == 0 || name == "GSSAPI":
	case name == "OAUTHBEARER":
		authorization = func(ctx context.Context) (string, error) { return bearerOf(ctx, built[0]) }
	default:
		login, err := c.login(mechanisms[name])
		if err != nil {
			return nil, nil, err
		}
		basic := "Basic " + base64.StdEncoding.EncodeToString([]byte(login.Options["username"]+":"+login.Options["password"]))
		authorization = func(context.Context) (string, error) { return basic, nil }
	}
	return config, authorization, nil
}

// bearerOf takes the header's value from OAUTHBEARER's first message (RFC 7628).
func bearerOf(ctx context.Context, m sasl.Mechanism) (string, error) {
	_, message, err := m.Authenticate(ctx, "")
	if err != nil {
		return "", err
	}
	for field := range strings.SplitSeq(string(message), "\x01") {
		if value, ok := strings.CutPrefix(field, "auth="); ok {
			return value, nil
		}
	}
	return "", errors.New("OAUTHBEARER has no token")
}
