package admin

import (
	"context"
	"fmt"
	"net/http"
)

// Throttle limits what each node sends to, and receives for, the replicas that reassignments add.
type Throttle struct {
	BytesPerSecond int64 `json:"bytesPerSecond"` // 0: no limit
}

type throttler interface {
	Throttle(context.Context, Throttle) error
}

func (s *Server) clusterThrottle(w http.ResponseWriter, r *http.Request) {
	var t Throttle
	if !read(w, r, &t) {
		return
	}
	err := fmt.Errorf("%w: this node cannot throttle reassignments", ErrNotFound)
	if n, ok := s.o.Node.(throttler); ok {
		err = n.Throttle(r.Context(), t)
	}
	conclude(w, struct{}{}, err)
}

// Throttle sets the rate of all reassignments, also of those under way.
func (c *Client) Throttle(ctx context.Context, t Throttle) error {
	_, err := post[struct{}](ctx, c, "/api/v1/cluster/throttle", t)
	return err
}
