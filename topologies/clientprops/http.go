package clientprops

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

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
