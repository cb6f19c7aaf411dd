package linkmeta

import (
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// Role is what a cluster's standby link has made of it; "" if none of these.
type Role string

// The roles.
const (
	// Following has not taken over, or not finished to.
	Following Role = "following"
	// WholeSuccessor has taken over from a link without filters, whose copy was once complete.
	WholeSuccessor Role = "whole-successor"
)

func roleOf(image *controller.Image) (role Role) {
	for _, o := range image.Objects(LinkKind) {
		l := Decode[Link](o)
		switch filters := len(l.Topics) + len(l.Exclude) + len(l.Groups) + len(l.Skip); {
		case !l.Standby:
		case l.State != linkapi.Promoted:
			return Following
		case filters == 0 && !FindSource(image, o.Name).Point.IsZero():
			role = WholeSuccessor
		}
	}
	return role
}

// Unverified is in the names of the findings of partitions that may have missed deletions.
const Unverified = "unverified"

// markSuspects sets Mirror.Suspect.
func markSuspects(image *controller.Image, mirrors map[string]Mirror) {
	for _, o := range image.Objects(FindingKind) {
		f := Decode[Finding](o)
		if m, ok := mirrors[f.Topic]; ok && f.Created == m.Created && strings.HasPrefix(o.Name, m.Link+"/"+Unverified+" ") {
			m.Suspect = true
			mirrors[f.Topic] = m
		}
	}
}
