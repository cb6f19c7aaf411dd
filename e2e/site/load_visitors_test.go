package site

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/testing/idp"
	"github.com/sluicehq/sluice/runtime/admin"
)

const visitPause = 6 * time.Second

// issuer signs the visitors' OAuth tokens.
var issuer = idp.NewKey("site")

// trustIssuer publishes its key, and returns the broker configs that name it.
func trustIssuer(s *site) string {
	harness.WriteFile(s.t, s.path("jwks.json"), string(idp.JWKS(issuer)))
	return fmt.Sprintf("sasl.oauthbearer.jwks.endpoint.url=file://%s sasl.oauthbearer.expected.issuer=%s sasl.oauthbearer.expected.audience=%s",
		s.path("jwks.json"), idp.Issuer, idp.Audience)
}

// visitors are clients that come once and leave state behind, which must expire: a producer, a
// transactional id, a group, fetch sessions, idle connections and a console session.
// A visit may fail during a fault; the counts of the periods show that enough succeed.
type visitors struct {
	site *site
	// young are the visits whose records retention must still keep, oldest first.
	young []visit
}

type visit struct {
	sent   time.Time
	offset int64
}

func startVisitors(s *site) workload {
	v := &visitors{site: s}
	s.writers.every(visitPause, func(round int) {
		_ = v.useKafka(fmt.Sprint("visitor-", round))
		s.check("retention keeps young records", v.checkRetention())
	})
	s.writers.every(2*visitPause, func(int) { _ = v.useConsole() })
	return workload{name: "visitors"}
}

func (v *visitors) useKafka(name string) error {
	s := v.site
	connCtx, leave := context.WithCancel(s.writers.ctx)
	time.AfterFunc(shortened(period.IdleConnections)+visitPause, leave)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.anyNode().Kafka), kgo.DialTLSConfig(v.tls()), kgo.WithContext(connCtx),
		kgo.SASL(oauth.Auth{Token: issuer.Sign(idp.Claims("admin", "exp", time.Now().Add(time.Minute).Unix()))}.AsMechanism()),
		kgo.TransactionalID(name), kgo.TransactionTimeout(transactionTimeout), kgo.ConnIdleTimeout(time.Minute))
	if err != nil {
		return err
	}
	context.AfterFunc(connCtx, client.Close)
	ctx, cancel := context.WithTimeout(connCtx, requestMax)
	defer cancel()
	id, _, err := client.ProducerID(ctx)
	if err != nil {
		return err
	}
	s.check("a producer id", s.ids.bind(fmt.Sprint("producer id ", id), name))
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	record, sent := &kgo.Record{Topic: "visits", Value: []byte(name)}, time.Now()
	if err := produce(ctx, client, record); err != nil {
		return err
	}
	v.young = append(v.young, visit{sent, record.Offset})
	return errors.Join(client.EndTransaction(ctx, kgo.TryCommit),
		commitOffset(ctx, kadm.NewClient(client), name, "visits", record.Offset), v.openFetchSessions(ctx, client, record.Offset))
}

// openFetchSessions takes sessions until there is no room for more.
func (v *visitors) openFetchSessions(ctx context.Context, client *kgo.Client, offset int64) error {
	list, err := describe(ctx, v.site.cluster, "visits")
	if err != nil {
		return err
	}
	request := list[0].fetchRequest(readUncommitted, offset)
	request.SessionEpoch = 0
	for {
		answer, err := request.RequestWith(ctx, client.Broker(int(list[0].Leader)))
		if err != nil || answer.SessionID == 0 {
			return err
		}
	}
}

func (v *visitors) checkRetention() error {
	ctx, cancel := context.WithTimeout(v.site.ctx, requestMax)
	defer cancel()
	start, err := offsetOf(ctx, v.site.cluster.Admin().ListStartOffsets, "visits", 0)
	v.young = slices.DeleteFunc(v.young, func(old visit) bool { return time.Since(old.sent) > shortened(period.Retention)-time.Millisecond })
	if err == nil && len(v.young) > 0 && v.young[0].offset < start {
		return fmt.Errorf("visits begins at %d, and offset %d is only %v old", start, v.young[0].offset, time.Since(v.young[0].sent))
	}
	return nil
}

func (v *visitors) tls() *tls.Config {
	return v.site.cluster.Client().OptValue(kgo.DialTLSConfig).(*tls.Config).Clone()
}

// useConsole logs in, and asks what the console's pages ask.
func (v *visitors) useConsole() error {
	ctx, cancel := context.WithTimeout(v.site.ctx, requestMax)
	defer cancel()
	n := v.site.cluster.anyNode()
	browser := http.Client{Timeout: requestMax, Transport: &http.Transport{TLSClientConfig: v.tls(), DisableKeepAlives: true}}
	login := fmt.Sprintf(`{"user": "admin", "password": %q}`, v.site.cluster.password)
	answer, err := browser.Post("https://"+n.HTTP+"/api/v1/login", "application/json", strings.NewReader(login))
	if err != nil {
		return err
	}
	_, overviewErr := n.api.Overview(ctx, admin.OverviewQuery{})
	_, tokensErr := n.api.JoinTokens(ctx)
	return errors.Join(answer.Body.Close(), overviewErr, tokensErr)
}
