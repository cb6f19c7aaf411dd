package kafka

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
)

// handlers serve the rows of apis.go, each the APIs of one subject.
type handlers struct {
	produces   *produceHandler
	fetches    *fetchHandler
	groups     *groupHandler
	streams    *streamsHandler
	txns       *txnHandler
	topics     *topicHandler
	partitions *partitionHandler
	configs    *configHandler
	security   *securityHandler
	tokens     *tokenHandler
	cluster    *clusterHandler
}

func newHandlers(o Options, b *broker.Broker, l Limits, v *clusterView, t *throttler) handlers {
	ceilings := ceilingsOf(b.Catalog, o.Memory)
	return handlers{
		produces: &produceHandler{v, b.SpawnProducer, t, o.Memory, o.SkipValidation, o.Schemas},
		fetches:  &fetchHandler{v, b.SpawnConsumer, t, o.Memory, consumer.NewSessionBudget(l.Sessions, o.Memory.sessions), l.FetchMax},
		groups:   &groupHandler{b.Coordination, b.LagReader},
		streams:  &streamsHandler{v, b.Coordination, t},
		txns:     &txnHandler{clusterView: v, coordination: b.Coordination},
		topics: &topicHandler{
			clusterView: v, coordination: b.Coordination, progress: b.Progress, throttler: t, log: o.Log, ceilings: ceilings,
			autoTopic: controller.NewTopic{Partitions: o.AutoCreatePartitions, Factor: o.AutoCreateFactor},
		},
		partitions: &partitionHandler{clusterView: v, logDirs: b.LogDirs, elect: b.Balancer.Elect},
		configs:    &configHandler{v, b.LogDirs, b.Progress, o.Log, o.Certificates, ceilings},
		security:   &securityHandler{v, o.Authorizer != nil, o.Credentials},
		tokens:     &tokenHandler{cluster: v, tokens: o.Tokens, log: o.Log},
		cluster:    &clusterHandler{v, b.Coordination, o.Controllers},
	}
}

// topicHandler describes, creates and deletes topics.
type topicHandler struct {
	*clusterView
	coordination *broker.Coordination
	progress     *broker.Progress
	throttler    *throttler
	log          *slog.Logger
	ceilings     ceilings
	autoCreate   atomic.Bool
	autoTopic    controller.NewTopic // has the counts of Options.AutoCreatePartitions and AutoCreateFactor
	deleted      deleted
}

// partitionHandler serves the APIs about partitions' offsets, leaders and replicas.
type partitionHandler struct {
	*clusterView
	logDirs *broker.LogDirs
	elect   func(ctx context.Context, id partition.ID, to int32) error
}

// configHandler describes and alters configs and client quotas.
type configHandler struct {
	*clusterView
	logDirs  *broker.LogDirs
	progress *broker.Progress
	log      *slog.Logger
	certs    *certs.Watcher
	ceilings ceilings
}

// securityHandler describes and alters ACLs and SCRAM credentials.
type securityHandler struct {
	*clusterView
	hasACLs     bool
	credentials interface { // see Options.Credentials
		MayAlter(by, user security.Principal) bool
	}
}

// clusterHandler serves the APIs about brokers, coordinators and features.
type clusterHandler struct {
	*clusterView
	coordination *broker.Coordination
	controllers  func(node int32) string // see Options.Controllers
}
