package admin

import (
	"context"
	"net/http"
)

// Throttle limits what each node sends to, and receives for, the replicas that reassignments add.
type Throttle struct {
	BytesPerSecond int64 `json:"bytesPerSecond"` // 0: no limit
}

func (s *Server) clusterThrottle(w http.ResponseWriter, r *http.Request) {
	var t Throttle
	if !read(w, r, &t) {
		return
	}
	conclude(w, struct{}{}, s.node.Cluster.Throttle(r.Context(), t))
}

// Throttle sets the rate of all reassignments, also of those under way.
func (c *Client) Throttle(ctx context.Context, t Throttle) error {
	_, err := post[struct{}](ctx, c, "/api/v1/cluster/throttle", t)
	return err
}
