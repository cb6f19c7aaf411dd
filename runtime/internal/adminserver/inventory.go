package adminserver

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/digests"
)

const (
	inventoryPath = "/api/v1/cluster/inventory"
	// inventoryTimeout is below that of a Client, which then learns what did not answer.
	inventoryTimeout = 50 * time.Second
)

func (s *Server) clusterInventory(w http.ResponseWriter, r *http.Request) {
	if s.o.Metadata == nil || s.o.Kafka == nil {
		conclude(w, nil, fmt.Errorf("%w: this node serves no topics", admin.ErrNotFound))
		return
	}
	inventory, err := s.readInventory(r.Context())
	if err != nil {
		refuse(w, http.StatusServiceUnavailable, fmt.Errorf("read the inventory: %w", err))
		return
	}
	conclude(w, inventory, nil)
}

func (s *Server) readInventory(ctx context.Context) (admin.Inventory, error) {
	ctx, cancel := context.WithTimeout(ctx, inventoryTimeout)
	defer cancel()
	image, err := s.o.Metadata(ctx)
	if err != nil {
		return admin.Inventory{}, err
	}
	// With the caller's ACLs, the lists could be incomplete without an error.
	client, err := s.o.Kafka.ForNode()
	if err != nil {
		return admin.Inventory{}, err
	}
	defer client.Close()
	return digests.Read(ctx, image, client)
}
