package link

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
)

// A link deletes an item that is gone at the source only if it has a record of it. So the record
// must exist whenever the copy does, and must not exist for what an operator has made here.

// isAccessItem reports whether key names an ACL or a quota.
func isAccessItem(key string) bool {
	kind, _ := linkmeta.SplitKey(key)
	return kind == linkapi.ACL || kind == linkapi.Quota
}

// otherLinks is what the cluster's other links have to do with a link's ACLs and quotas.
type otherLinks struct {
	copied map[string]bool // by any of them
	needed map[string]bool // by one that still follows another source
	// deleted says that a link or an import is gone with its records, so any item may be a copy.
	deleted bool
}

func (v *view) otherLinks(of linkmeta.Link) otherLinks {
	others := otherLinks{copied: map[string]bool{}, needed: map[string]bool{}}
	for _, l := range v.links {
		follows := l.Cluster != of.Cluster && (l.State == linkapi.Mirroring || l.State == linkapi.Paused)
		for key := range v.copied()[l.Name] {
			if l.Name != of.Name && isAccessItem(key) {
				others.copied[key] = true
				others.needed[key] = others.needed[key] || follows
			}
		}
	}
	others.deleted = slices.ContainsFunc(v.deleted(), func(m linkmeta.Mirror) bool { return m.Link == "" })
	for _, m := range v.mirrors {
		others.deleted = others.deleted || m.Link == ""
	}
	return others
}

// recordsAhead returns what to store before changes are applied, as the node may stop in between: the
// records of new ACLs, quotas, users and standbys, and the notes of ACLs that are split.
func recordsAhead(link string, changes []itemChange, copied map[string]linkmeta.Item) (objects []controller.ObjectChange) {
	for _, c := range changes {
		kind, _ := linkmeta.SplitKey(c.key)
		access := isAccessItem(c.key) || kind == linkapi.User || kind == linkapi.Standby
		if sum := linkmeta.Sum(c.value); access && c.old == nil && sum != copied[c.key].Sum {
			objects = append(objects, linkmeta.Item{Key: c.key, Sum: sum, Pending: true}.Change(link))
		}
		if c.split.Note != "" {
			objects = append(objects, linkmeta.Finding{Text: c.split.Note}.Change(link+"/acl "+linkmeta.Sum([]byte(c.key))))
		}
	}
	return objects
}

// restrictionsFirst puts new denials and withdrawn grants before the other changes, so that nobody
// has for a moment what the source allows neither before nor after them.
func restrictionsFirst(changes []itemChange) (first, then []itemChange) {
	for _, c := range changes {
		if a, ok := moved.ACLOf(c.key); ok && (a.Permission == kmsg.ACLPermissionTypeDeny) == (c.value != nil) {
			first = append(first, c)
		} else {
			then = append(then, c)
		}
	}
	return first, then
}

// noteUnfollowedACLs is for a source without an authorizer, which does not tell whether it has ACLs.
func noteUnfollowedACLs(s *session) {
	for key := range copiedItems(s) {
		if _, isACL := moved.ACLOf(key); isACL {
			s.note("the source has no authorizer, so the ACLs that were copied from it stay as they are")
			return
		}
	}
}

// noteLocalGrants names who may use a new link's topics only here, as by an ACL that a deleted link has left.
func (p *pass) noteLocalGrants() {
	if !slices.Contains(p.complete, linkapi.ACL) {
		return
	}
	mirrors := append(p.mirrors(), p.plan.create...)
	var principals []string
	for key := range p.view().items() {
		a, _ := moved.ACLOf(key)
		if p.items[key] == nil && a.Permission == kmsg.ACLPermissionTypeAllow && slices.ContainsFunc(mirrors, func(m mirror) bool { return coversTopic(a, m.Topic) }) {
			principals = append(principals, a.Principal)
		}
	}
	for _, names := range nameLists(principals) {
		p.note("ACLs that the source does not have give %s access to mirrors; the link leaves them, see sluice acl list", names)
	}
}
