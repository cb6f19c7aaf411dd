package site

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// jobSpan is how long the token of a short job lasts.
const jobSpan = 5 * time.Second

// enableTokens gives all nodes of all clusters one key, in a variable that releases without tokens
// ignore. It returns the broker configs with which a token can outlast the run.
func enableTokens(s *site) string {
	harness.Must(s.t, os.WriteFile(s.path("token.key"), []byte(rand.Text()), 0o600))
	s.t.Setenv("SLUICE_DELEGATION_TOKEN_KEY_FILE", s.path("token.key"))
	const thirtyYears = "946080000000"
	return "delegation.token.expiry.time.ms=" + thirtyYears + " delegation.token.max.lifetime.ms=" + thirtyYears
}

// tokenJobs are jobs with delegation tokens. One keeps its token. The others leave theirs to expire,
// as Spark does. A job may fail during a fault; the counts of the periods show that enough succeed.
type tokenJobs struct {
	site    *site
	lasting kadm.DelegationToken
	expired kadm.DelegationToken // of the last short job, once that has ended
}

func startTokenJobs(s *site) workload {
	j := &tokenJobs{site: s}
	s.writers.every(jobSpan, func(round int) { _ = j.run(round) })
	return workload{name: "tokens", verify: func(ctx context.Context) error { return eventually(ctx, j.verify) }}
}

func (j *tokenJobs) run(round int) (err error) {
	c := j.site.cluster
	ctx, cancel := context.WithTimeout(j.site.ctx, requestMax)
	defer cancel()
	if j.lasting.TokenID == "" {
		j.lasting, err = c.Admin().CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
		return err
	}
	token, err := c.Admin().CreateDelegationToken(ctx, kadm.CreateDelegationToken{MaxLifetime: jobSpan})
	if err != nil {
		return err
	}
	j.expired = token
	if round%2 == 0 { // it expires before the end of its lifetime
		_, err = c.Admin().RenewDelegationToken(ctx, token.HMAC, jobSpan/2)
	}
	return errors.Join(err, logInWithToken(ctx, c, c.anyNode(), j.lasting))
}

func (j *tokenJobs) verify(ctx context.Context) error {
	c := j.site.cluster
	if j.expired.TokenID == "" {
		return errors.New("no short job has got a token")
	}
	stored, err := c.Admin().DescribeDelegationTokens(ctx)
	if slices.ContainsFunc(stored, func(t kadm.DelegationToken) bool { return t.MaxTimestamp.Sub(t.IssueTimestamp) <= jobSpan }) {
		return fmt.Errorf("a short job's token is among the %d that are left", len(stored))
	}
	return errors.Join(err, j.checkLogins(ctx, c), checkDeletedUser(ctx, c))
}

// checkDeletedUser wants the open connection of a user to end when the user is deleted.
func checkDeletedUser(ctx context.Context, c *cluster) error {
	auth := scram.Auth{User: "leaver", Pass: rand.Text()}
	created, err := c.Admin().AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: auth.User, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: auth.Pass}})
	if err = errors.Join(err, created.Error()); err != nil {
		return err
	}
	trust := kgo.DialTLSConfig(c.Client().OptValue(kgo.DialTLSConfig).(*tls.Config))
	client, err := kgo.NewClient(trust, kgo.SeedBrokers(c.anyNode().Kafka), kgo.SASL(auth.AsSha512Mechanism()))
	if err != nil {
		return err
	}
	defer client.Close()
	connected := eventually(ctx, client.Ping)
	deleted, err := c.Admin().AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: auth.User, Mechanism: kadm.ScramSha512}}, nil)
	if err = errors.Join(connected, err, deleted.Error()); err != nil {
		return err
	}
	return eventually(ctx, func(ctx context.Context) error {
		if err := client.Ping(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return fmt.Errorf("a deleted user's connection: want a refusal, got the error: %v", err)
		}
		return nil
	})
}

// checkLogins wants each node of c to accept the lasting token, and to refuse the expired one.
func (j *tokenJobs) checkLogins(ctx context.Context, c *cluster) error {
	for _, n := range c.all() {
		if err := logInWithToken(ctx, c, n, j.lasting); err != nil {
			return fmt.Errorf("a valid token at %s: %w", n.Name(), err)
		}
		if err := logInWithToken(ctx, c, n, j.expired); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return fmt.Errorf("an expired token at %s: want a refusal, got the error: %v", n.Name(), err)
		}
	}
	return nil
}

// checkRecovered wants c to refuse the lasting token too, unless only promotions have led to it:
// any other recovery may have lost a revocation. A new token must work.
func (j *tokenJobs) checkRecovered(ctx context.Context, c *cluster, generations lineage.Lineage) error {
	ended := slices.ContainsFunc(generations, func(g lineage.Generation) bool {
		return g.Cause != lineage.Promotion && g.Began.After(j.lasting.IssueTimestamp)
	})
	if !ended {
		return j.checkLogins(ctx, c)
	}
	fresh, err := c.Admin().CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
	if err != nil {
		return err
	}
	for _, old := range []kadm.DelegationToken{j.lasting, j.expired} {
		err = errors.Join(err, (&tokenJobs{lasting: fresh, expired: old}).checkLogins(ctx, c))
	}
	_, removal := c.Admin().ExpireDelegationToken(ctx, fresh.HMAC, -time.Millisecond)
	return errors.Join(err, removal)
}

// tokensBeforeDisasters returns a valid token, and one that no recovery may bring back.
func tokensBeforeDisasters(s *site) *tokenJobs {
	j, admin := &tokenJobs{site: s}, s.cluster.Admin()
	s.must("create and expire delegation tokens", eventually(s.ctx, func(ctx context.Context) (err error) {
		for _, token := range []*kadm.DelegationToken{&j.lasting, &j.expired} {
			if *token, err = admin.CreateDelegationToken(ctx, kadm.CreateDelegationToken{}); err != nil {
				return err
			}
		}
		_, err = admin.ExpireDelegationToken(ctx, j.expired.HMAC, -time.Millisecond)
		return err
	}))
	return j
}

func logInWithToken(ctx context.Context, c *cluster, n *node, token kadm.DelegationToken) error {
	return harness.LogInWithToken(ctx, n.Kafka, token, kgo.DialTLSConfig(c.Client().OptValue(kgo.DialTLSConfig).(*tls.Config)))
}
