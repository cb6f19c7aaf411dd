package fleet

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// standing is whether a cluster may serve hosts, by one state of its metadata.
type standing struct {
	image   *controller.Image
	lineage lineage.Lineage
	// passive is why it gives no orders and takes no records, or nil. It is no refusal: hosts retry.
	passive error
}

// standing is cheap enough for every call of a host.
func (r *Registry) standing() *standing {
	image := r.image()
	if s := r.lastStanding.Load(); s != nil && s.image == image {
		return s
	}
	s := &standing{image: image, lineage: image.Lineage()}
	if fence := image.Fence(); fence.Set() {
		s.passive = fmt.Errorf("the cluster is fenced (%s) and serves no hosts", fence.Kind)
	}
	for _, o := range image.Objects(linkmeta.LinkKind) {
		relation := s.lineage.Compare(linkmeta.FindSource(image, o.Name).Lineage)
		if awaitsFailover(linkmeta.Decode[linkmeta.Link](o), relation) {
			s.passive = fmt.Errorf("the cluster is a standby and serves no hosts until link %s fails over", o.Name)
		}
	}
	r.lastStanding.Store(s)
	return s
}

// awaitsFailover reports whether the cluster's hosts belong to the source of l. A standby that has
// never been the primary gets those only at the failover, so until then any that it has are its own.
func awaitsFailover(l linkmeta.Link, toSource lineage.Relation) bool {
	switch {
	case !l.Standby, l.State == linkapi.Promoted:
		return false
	case l.State == linkapi.Mirroring, l.State == linkapi.Paused:
		return l.Reversed || toSource != lineage.Unrelated
	}
	return true
}

// Generation is as much of a lineage as a host remembers. It is zero before its first welcome.
type Generation struct {
	Cluster string `json:"cluster"` // the id of the first generation
	lineage.Generation
}

func (s *standing) generation() Generation { return Generation{s.lineage[0].ID, s.lineage.Current()} }

// checkGeneration refuses a host that has seen a later generation than own. A token that was
// created since then is the operator's decision to go back.
func checkGeneration(own, seen Generation, token *storedToken) error {
	if seen.Cluster != own.Cluster || !seen.Began.After(own.Began) || token != nil && token.Created.After(seen.Began) {
		return nil
	}
	return Refuse("the host has seen %s, and this cluster is at the older %s; if the newer one is lost for good, give the host a new token",
		servertext.OneLine(seen.String()), own)
}
