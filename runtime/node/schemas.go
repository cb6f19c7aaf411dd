package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/registry/declared"
	"github.com/sluicehq/sluice/runtime/internal/registry/hosted"
	"github.com/sluicehq/sluice/topologies"
)

// schemaService is the node's schema registry, and the decoder that all its parts share.
type schemaService struct {
	registry *hosted.Registry
	client   *schema.Client
	decoder  *schema.Decoder
}

// outsideRegistry is nil without --schema-registry.
func outsideRegistry(c config.Node) (*schema.Client, error) {
	if c.SchemaRegistry == "" {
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
		Enabled: ks.opt.Config.Registry != "", Outside: outside, Broker: ks.cluster.Broker, Kafka: ks.LocalClients(), Peers: ks.peers,
		Store: ks.store, Tree: ks.tree, Authorizer: ks.security.authorizer, Access: ks.security.access, Log: ks.opt.Log,
	})
	client := r.Client(hosted.Node)
	return &schemaService{r, client, schema.NewDecoder(client, formats.Parse)}
}

// Schemas returns the node's schema registry and its decoder, for the admin API.
func (ks *kafkaService) Schemas() admin.Schemas {
	return admin.Schemas{Registry: ks.schemas.registry, Decoder: ks.schemas.decoder}
}

func (s *schemaService) warnings() []admin.Reason {
	if problem := s.registry.Problem(); problem != "" {
		return []admin.Reason{{Part: hosted.ActorName, State: agent.Running, Reason: problem}}
	}
	return nil
}

// plan fills in what would become of t's schemas, or says which field breaks compatibility.
func (s *schemaService) plan(p topologies.Plan, t *topologies.Topology) error {
	changes, err := declared.Plan(context.Background(), s.client, t.Schemas)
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
