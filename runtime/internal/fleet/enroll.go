package fleet

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/topologies"
)

// enroll returns the host that l is, after exchanging its token if the host is new or renamed, or
// has other labels or another token than before. A member whose exchange fails stays as it was.
// displaced is what is known of another host with l's name, which l may replace.
func (r *Registry) enroll(ctx context.Context, l login, hello Hello, displaced admin.FleetHost) (_ *storedHost, warning string, err error) {
	image := r.image()
	old := r.hosts.get(image, l.name)
	member, token := r.verifyJoin(image, l, hello)
	if member && hello.Removed && hello.JoinedWith == old.value.Token { // a restore has brought it back
		if err := r.Remove(ctx, l.name); err != nil {
			return nil, "", err
		}
		image, member, old = r.image(), false, row[storedHost]{name: l.name, version: controller.ObjectAbsent}
	}
	edit := r.newEdit(image)
	var h storedHost
	if member {
		h = *old.value
	} else if h, err = r.newHost(edit, l, old, token, hello); err != nil {
		return nil, "", err
	} else if old.value != nil {
		edit.keepCounts(old.value, displaced)
	}
	relabeled, cutOff := !maps.Equal(h.Asked, hello.Labels), member && r.revoked(image, &h)
	if !member || cutOff || relabeled || token.value != nil && token.name != h.Token {
		switch err = exchange(edit, &h, l.name, token, hello.Labels); {
		case err == nil:
		case cutOff && token.value == nil:
			return nil, "", Refuse("join token %s is revoked; put a new one in this host's --token-file", h.Token)
		case cutOff || !member:
			return nil, "", err
		case relabeled:
			warning = "the host keeps its old labels, because changing them takes a valid token: " + err.Error()
		}
	}
	if h.Local = hello.Local; member && reflect.DeepEqual(&h, old.value) {
		return old.value, warning, nil
	}
	edit.setHost(old, &h)
	join := audit.Event{Type: audit.Change, Principal: security.Principal(h.Principal), Host: l.address, Listener: Listener,
		Request: "join", Resource: "Host:" + l.name, Detail: "token " + h.Token + " " + topologies.FormatLabels(h.Labels)}
	r.node.Audit.Record(join.AsIntent())
	err = edit.commit(ctx)
	join.OK = err == nil
	r.node.Audit.Record(join)
	return &h, warning, err
}

// verifyJoin is verify for a host that may exchange its token. One that has done so before may
// again after a restore, which can have lost its record.
func (r *Registry) verifyJoin(image *controller.Image, l login, hello Hello) (member bool, token row[storedToken]) {
	member, token = r.verify(image, l)
	if hello.JoinedWith != token.name {
		token.value = token.value.since(r.standing().lineage.Rewound())
	}
	return member, token
}

// newHost returns the record of a host that has not joined under l's name, before its token is exchanged.
func (r *Registry) newHost(edit *edit, l login, old row[storedHost], token row[storedToken], hello Hello) (storedHost, error) {
	former := r.formerName(edit.image, l)
	if err := r.checkNew(edit.image, l, old, token, hello, former.value != nil); err != nil {
		return storedHost{}, err
	}
	if former.value != nil { // its sinks keep their producer ids, and so repeat nothing
		edit.setHost(former, nil)
		return *former.value, nil
	}
	cert := r.certificates.get(edit.image, certificateName).value
	if cert == nil {
		return storedHost{}, errNotServing
	}
	h := storedHost{Digest: l.digest(), Joined: time.Now()}
	h.FirstProducer = cert.firstProducer(h.Digest, token.name)
	edit.returnCounts(h.Digest, hello.FormerDigest)
	return h, nil
}

// formerName finds the host that has l's secret and another name. No two hosts may share a
// secret: they would share producer ids, and a partition would drop one's records as repeats.
func (r *Registry) formerName(image *controller.Image, l login) row[storedHost] {
	digest := l.digest()
	for _, h := range r.hosts.all(image) {
		if h.value.Digest == digest && h.name != l.name {
			return h
		}
	}
	return row[storedHost]{}
}

// replaces reports whether the token lets a new host take the place of the one with this name,
// once that is not connected. The name may decide the principal, so the token must be good for
// what that host is.
func (r *Registry) replaces(image *controller.Image, name string, token row[storedToken]) bool {
	h := r.hosts.get(image, name).value
	if h == nil || token.value == nil || token.value.state() != tokenValid {
		return false
	}
	_, err := token.value.grant(h.Labels)
	return h.Token == token.name || err == nil && token.value.principalOf(name) == h.Principal
}

func nameTaken(name string) error {
	return Refuse("another host has joined as %s, and is connected or has other rights than this token gives; "+
		"choose a name with --host-name, or if this one replaces it, run sluice fleet remove %[1]s", name)
}

func (r *Registry) checkNew(image *controller.Image, l login, old row[storedHost], token row[storedToken], hello Hello, renamed bool) error {
	switch {
	case token.value == nil && l.token != "":
		return ErrUnknownToken
	case token.value == nil && (hello.Removed || r.wasRemoved(image, l)):
		return ErrRemoved
	case token.value != nil && hello.JoinedWith == token.name && (!renamed || hello.Removed):
		if err := token.value.checkReturn(l.digest(), hello); err != nil {
			return err
		}
	}
	_, notNode := r.node.Peers.Find(old.name)
	switch {
	case r.replaces(image, old.name, token):
	case old.value != nil:
		return nameTaken(old.name)
	case notNode == nil:
		return Refuse("%s is a node of the cluster; choose another name with --host-name", old.name)
	case len(image.Objects(r.hosts.kind)) >= MaxHosts && !renamed:
		return Refuse("the fleet has its limit of %d hosts; remove some with sluice fleet remove", MaxHosts)
	}
	return CheckHostName(old.name)
}

// exchange gives h what the token grants, and counts the use.
func exchange(edit *edit, h *storedHost, name string, token row[storedToken], asked map[string]string) error {
	t := token.value
	if t == nil {
		return Refuse("--token-file has no token of this cluster")
	}
	labels, err := t.grant(asked)
	if err != nil {
		return err
	}
	h.Token, h.Labels, h.Asked, h.Principal = t.ID, labels, asked, t.principalOf(name)
	if t.MaxHosts > 0 {
		edit.token(t.ID).Uses++
	}
	return nil
}

func (t *storedToken) principalOf(host string) string { return cmp.Or(t.Principal, "User:host-"+host) }
