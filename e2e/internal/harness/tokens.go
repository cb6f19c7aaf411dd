package harness

import (
	"context"
	"encoding/base64"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// TokenAuth is the SCRAM login with a delegation token.
func TokenAuth(t kadm.DelegationToken) scram.Auth {
	return scram.Auth{User: t.TokenID, Pass: base64.StdEncoding.EncodeToString(t.HMAC), IsToken: true}
}

// TokenEntry is the JAAS entry for a delegation token, with the options that Spark sets.
func TokenEntry(id, hmac string) string {
	return strings.Replace(ScramEntry(id, hmac), "required", `required tokenauth=true serviceName="kafka"`, 1)
}

// LogInWithToken tries a delegation token on a new connection to one broker.
func LogInWithToken(ctx context.Context, addr string, t kadm.DelegationToken, options ...kgo.Opt) error {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.SASL(TokenAuth(t).AsSha512Mechanism()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Ping(ctx)
}
