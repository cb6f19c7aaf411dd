package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
	"github.com/sluicehq/sluice/runtime/internal/registry/declared"
	"github.com/sluicehq/sluice/runtime/internal/registry/hosted"
	"github.com/sluicehq/sluice/topologies"
)

// schemaService is the node's schema registry, and the decoder that all the node's actors share.
type schemaService struct {
	registry *hosted.Registry
	client   *schema.Client
	decoder  *schema.Decoder
	backlog  *declared.Backlog
	outside  bool // the registry is not the cluster's own
}

// startupPlanTimeout is how long an outside registry may delay a topology at the node's start. The backlog then takes its schemas.
const startupPlanTimeout = time.Second

// outsideRegistry is that of --schema-registry, or else that of an edge host's cluster, or nil.
func outsideRegistry(o Options) (*schema.Client, error) {
	c := o.Config
	if c.SchemaRegistry == "" {
		if cluster, ok := o.Topics.(*edge.Topics); ok {
			return cluster.Registry(), nil
		}
		return nil, nil
	}
	client, err := schema.NewClient(c.SchemaRegistry, c.SchemaRegistryCA)
	if err != nil {
		return nil, fmt.Errorf("%w: --schema-registry: %w", admin.ErrBadConfig, err)
	}
	return client, nil
}

func newSchemaService(ks *kafkaService, outside *schema.Client) *schemaService {
	r := hosted.New(hosted.Options{
		Enabled: ks.env.Config.Registry != "", Outside: outside, Broker: ks.cluster.Broker, Kafka: ks.LocalClients(), Peers: ks.Peers,
		Store: ks.env.store, Tree: ks.env.tree, Authorizer: ks.security.Authorizer, Access: ks.security.Access, Log: ks.env.Log,
	})
	client := r.Client(hosted.Node)
	return &schemaService{r, client, schema.NewDecoderIn(ks.memory.State().Schemas, client, formats.Parse), declared.NewBacklog(client, ks.env.Log), outside != nil}
}

func (s *schemaService) warnings() (warnings []admin.Reason) {
	for _, problem := range append(s.backlog.Problems(), s.registry.Problem()) {
		if problem != "" {
			warnings = append(warnings, admin.Reason{Part: hosted.ActorName, State: agent.Running, Reason: problem})
		}
	}
	return warnings
}

func (s *schemaService) start() (stop func()) {
	stopRegistry := s.registry.Start()
	return func() {
		s.backlog.Close()
		stopRegistry()
	}
}

// plan fills in what would become of t's schemas, or says which field breaks compatibility.
func (s *schemaService) plan(ctx context.Context, p topologies.Plan, t *topologies.Topology) error {
	if s.outside && declared.IsStartup(ctx) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, startupPlanTimeout)
		defer cancel()
	}
	changes, err := declared.Plan(ctx, s.client, t.Schemas)
	for i, c := range p.Changes {
		if planned, ok := changes[c.Name]; ok && c.Category == topologies.SchemaCategory {
			p.Changes[i] = planned
		}
	}
	return schemaProblem(err)
}

func (s *schemaService) register(ctx context.Context, t *topologies.Topology) error {
	return schemaProblem(declared.Register(ctx, s.client, t.Schemas))
}

func schemaProblem(err error) error {
	if err == nil || errors.Is(err, schema.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
}

// registryBuckets is enough for any number of actors, since each bucket is 32 maps with a lock each.
const registryBuckets = 32

// shrinkRegistry reduces the process registry of a new system from 1,024 buckets, which take 3 MiB of
// the heap while empty. Nothing else may use the system yet.
func shrinkRegistry(system *actor.ActorSystem) {
	registry := system.ProcessRegistry.LocalPIDs
	dropped := registry.LocalPIDs[registryBuckets:]
	registry.LocalPIDs = slices.Clone(registry.LocalPIDs[:registryBuckets])
	for _, bucket := range dropped {
		bucket.IterCb(func(id string, process any) { registry.GetBucket(id).Set(id, process) })
	}
}
