// Package session is what every job on a link starts from: this Node with its metadata and peers,
// and a Session with the link, the clients of both clusters, and the findings so far.
package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	// coordinatorWait is how long an operation waits for the coordinators of a Kafka that has just started.
	coordinatorWait = time.Minute
	// coordinatorProbe bounds one look at them, so that a silent broker is not waited for.
	coordinatorProbe = 5 * time.Second
)

// Session is one goroutine's work on a link: an operation, or the sync loop.
type Session struct {
	*Node
	finding.Findings
	Link          linkmeta.Link
	Source, Local *cluster.Cluster // nil before connect
	Export        linkmeta.Export
	standby       *linkmeta.Standby // nil before ReadSource, and for other links
	Progress      func(format string, args ...any)
	AwaitsSource  bool // the next ReadSource waits for Kafka's coordinators
}

// New returns a session that has no clients yet.
func New(n *Node, l linkmeta.Link) *Session {
	return &Session{Node: n, Link: l, Progress: func(string, ...any) {}}
}

// Connect makes the clients that are missing. Local may be set after an error.
func (s *Session) Connect() (err error) {
	if s.Local == nil {
		if s.Local, err = cluster.Connect(s.Clients.ForNode, ""); err == nil {
			s.Local.HidesLag = cluster.HidesLag(s.Link)
		}
	}
	if s.Source == nil && s.Link.From != "" && err == nil {
		s.Source, err = cluster.ConnectSource(s.Link)
	}
	return err
}

// Close closes the clients.
func (s *Session) Close() {
	for _, c := range []*cluster.Cluster{s.Source, s.Local} {
		if c != nil {
			c.Close()
		}
	}
}

// Save stores the link, with changes after it.
func (s *Session) Save(ctx context.Context, changes ...controller.ObjectChange) error {
	err := s.Put(ctx, append([]controller.ObjectChange{s.Link.Change()}, changes...)...)
	if err == nil {
		s.Link, _ = linkmeta.FindLink(s.View().Image, s.Link.Name)
	}
	return err
}

// Mirrors returns the link's topics: those in one of states, or all.
func (s *Session) Mirrors(states ...linkapi.State) []mirror.Topic {
	return s.View().Of(s.Link.Name, states...)
}

// Skips reports whether the link leaves out "acls", "quotas" or "groups".
func (s *Session) Skips(what string) bool { return slices.Contains(s.Link.Skip, what) }

// TopicFilter selects the link's topics. A standby also has those that sluice keeps state in.
func (s *Session) TopicFilter() func(string) bool { return TopicFilter(s.Link) }

// TopicFilter is Session.TopicFilter for any link.
func TopicFilter(l linkmeta.Link) func(string) bool {
	wanted, _ := linkapi.Filter(l.Topics, l.Exclude) // checkSettings has compiled them
	allowed, _ := linkapi.Filter(nil, l.Exclude)
	return func(topic string) bool {
		return wanted(topic) || l.Standby && inventory.RoleOf(topic) != inventory.Records && allowed(topic)
	}
}

// ReadSource returns the source's topics, and refreshes its export.
func (s *Session) ReadSource(ctx context.Context) (topics map[string]cluster.Topic, err error) {
	if err := cmp.Or(s.View().Fenced(s.Link), s.Connect()); err != nil {
		return nil, err
	}
	if s.Source == nil {
		return nil, errors.New("this link is an unfinished import; run sluice import kafka-logs again, or delete the link")
	}
	followed := linkmeta.FindSource(s.View().Image, s.Link.Name)
	topics, id, err := s.Source.Topics(ctx)
	if err != nil && id != "" && s.Source.DescendsFrom(ctx, followed.Lineage) {
		s.Source.Id = id
		topics, id, err = s.Source.Topics(ctx)
	}
	if err != nil {
		return nil, finding.AtSource("list topics", err)
	}
	if s.Link.Standby && s.standby == nil {
		_, own, err := s.Local.Topics(ctx)
		if err != nil {
			return nil, err
		}
		s.standby = &linkmeta.Standby{Cluster: own, Link: s.Link.Name}
	}
	var export linkmeta.Export
	err = cluster.AskAnyBroker(ctx, func(ctx context.Context) (err error) {
		export, err = s.Source.Export(ctx, linkmeta.ExportRequest{
			Secrets: s.Link.Standby, Known: s.Export.Sum, KnownAt: s.Export.Progress, Standby: s.standby, Since: followed.Progress,
		})
		return err
	})
	if err != nil {
		return nil, finding.AtSource("describe the cluster", err)
	}
	if export.Cluster == s.View().ClusterID {
		return nil, finding.Invalid("%s is this cluster, or a copy of its data; a link is created on the cluster that gets the records", s.Link.From)
	}
	if export.Sum == s.Export.Sum {
		export.Secrets = s.Export.Secrets
	}
	s.Export, s.Link.Cluster = export, id
	if s.AwaitsSource && export.Cluster == "" {
		s.AwaitsSource = false
		awaitCoordinators(ctx, s)
	}
	return topics, nil
}

// awaitCoordinators waits while a group or transaction coordinator of the source is loading. The steps
// that need them report what is still wrong. It lists only what is dead, for a short answer.
func awaitCoordinators(ctx context.Context, s *Session) {
	_ = backoff.Retry(ctx, coordwait.For(coordinatorWait), func() error {
		ctx, cancel := context.WithTimeout(ctx, coordinatorProbe)
		defer cancel()
		_, groupsErr := s.Source.Admin.ListGroups(ctx, "Dead")
		_, transactionsErr := s.Source.Admin.ListTransactions(ctx, nil, []string{"Dead"})
		err := errors.Join(groupsErr, transactionsErr)
		if coordwait.NotReady(err) {
			s.Progress("waiting for the source's coordinators to load")
		}
		return err
	})
}

// CopiedItems returns the link's items by key. The map must not be changed.
func CopiedItems(s *Session) map[string]linkmeta.Item { return s.View().Copied()[s.Link.Name] }

// CheckStandby refuses a standby whose source does not tell it the secrets.
func CheckStandby(s *Session) error {
	switch {
	case !s.Link.Standby, s.Export.Secrets != nil:
		return nil
	case s.Export.Denied != "":
		return finding.Invalid("the source keeps its users and topologies from this link; on the source, run: sluice link allow-standby %q", s.Export.Denied)
	}
	return finding.Invalid("a standby needs a source that is a sluice with links; leave out --standby")
}

// BothSides returns the source and this cluster.
func BothSides(ctx context.Context, s *Session) (source, local cluster.Side, err error) {
	if source.Known, err = s.ReadSource(ctx); err == nil {
		local.Known, _, err = s.Local.Topics(ctx)
	}
	source.Cluster, local.Cluster = s.Source, s.Local
	return source, local, err
}

const throttleMin = 1 << 10 // bytes per second

// CutoverWait bounds the wait for the leaders and coordinators here in a step of a cut-over.
const CutoverWait = 30 * time.Second

func checkSettings(l linkapi.LinkSettings) error {
	_, err := linkapi.Filter(slices.Concat(l.Topics, l.Groups), l.Exclude)
	switch {
	case err != nil:
		return finding.Invalid("%s", err)
	case l.From == "" || strings.Contains(l.From, "@"):
		return finding.Invalid("name the source's brokers with --from HOST:PORT, and its credentials with --from-config")
	case l.Throttle != 0 && l.Throttle < throttleMin:
		return finding.Invalid("the throttle is %d bytes per second; use at least %d, or 0 for none", l.Throttle, throttleMin)
	case slices.ContainsFunc(l.Skip, func(what string) bool { return !slices.Contains([]string{"acls", "quotas", "groups"}, what) }):
		return finding.Invalid("only acls, quotas and groups can be skipped, not %.80q", l.Skip)
	}
	return nil
}

// Configure applies q to the session's link without storing it. Credentials stay with their address.
func Configure(s *Session, q linkapi.LinkRequest) error {
	if q.From != s.Link.From || q.Config != nil {
		s.Link.Config = q.Config
	}
	s.Link.LinkSettings = q.LinkSettings
	return checkSettings(q.LinkSettings)
}

// DeleteTopics deletes mirrors, even that of the registry's topic.
func DeleteTopics(ctx context.Context, s *Session, mirrors []mirror.Topic) error {
	var refs []controller.TopicRef
	for _, m := range mirrors {
		refs = append(refs, controller.TopicRef{ID: m.ID})
		if t, ok := s.View().TopicByID(m.ID); ok && t.Configs[configs.RegistryGuard] == "true" { // the source has the registry
			lift := controller.Alteration{
				Resource: controller.Resource{Kind: controller.TopicResource, Name: t.Name},
				Ops:      []controller.ConfigOp{{Name: configs.RegistryGuard, Op: controller.Set, Value: new("false")}},
			}
			if err := controller.FirstError(s.Control().AlterConfigs(ctx, []controller.Alteration{lift}, false)); err != nil {
				return err
			}
		}
	}
	return controller.FirstError(s.Control().DeleteTopics(ctx, refs))
}

// Forget deletes the link's items, findings and checkpoints.
func Forget(s *Session) []controller.ObjectChange {
	image := s.View().Image
	changes := Deletions(slices.Concat(linkmeta.Owned(image, linkmeta.ItemKind, s.Link.Name), linkmeta.Owned(image, linkmeta.FindingKind, s.Link.Name)))
	for _, o := range linkmeta.Owned(image, linkmeta.CopyBackKind, s.Link.Name) { // of any version: the copier still runs
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name})
	}
	return changes
}

// Deletions returns the changes that delete objects, unless those have changed.
func Deletions(objects []controller.Object) (changes []controller.ObjectChange) {
	for _, o := range objects {
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name, IfVersion: o.Version})
	}
	return changes
}

// A sync pass is followed by a pause of four times its length, within these bounds.
const SyncEvery, SyncEveryMax = time.Second, 10 * time.Second

// SyncLimit is how long a sync pass may take before it counts as stalled.
const SyncLimit = 20 * time.Second

// SubjectOf names a link in the health of a node.
func SubjectOf(link string) string { return "link/" + link }

// NewWork returns a loop's work on a link, for the health of the node.
func NewWork(run *supervise.Run, what, link string) *supervise.Work {
	w := run.Work(what + " of link " + link)
	w.Subject = SubjectOf(link)
	return w
}

// Lag measures in time how far a copy is behind: under a steady load it is always some offsets behind.
type Lag struct {
	CaughtUp time.Time // the copy has all that the source had then
	target   Progress  // the next observation of the source to catch up with
}

// Observe takes the latest observation of the source, and the end offset of the copy.
func (l *Lag) Observe(source Progress, end int64) {
	for _, seen := range []Progress{l.target, source} {
		if end >= seen.SourceEnd && seen.Seen.After(l.CaughtUp) {
			l.CaughtUp = seen.Seen
		}
	}
	if end >= l.target.SourceEnd {
		l.target = source
	}
}

// MayHaveMissedDeletes begins the text of a finding of the kind Unverified.
const MayHaveMissedDeletes = "the link may have lagged by more than delete.retention.ms, and missed deletions"

// findingKind is what can happen to a partition that nobody could find out again later.
type findingKind string

const (
	Skipped    findingKind = "gap"
	Unverified findingKind = linkmeta.Unverified
	LeftBehind findingKind = "late"
)

func (k findingKind) Name(link string, id partition.ID) string {
	return fmt.Sprintf("%s/%s %s", link, k, id)
}

// Record stores a finding, in place of the partition's last one of its kind.
func (k findingKind) Record(ctx context.Context, n *Node, id partition.ID, text string) error {
	m := n.View().Mirrors[id.Topic]
	f := linkmeta.Finding{Topic: id.Topic, Created: m.Created, Text: fmt.Sprintf("partition %d: %s", id.Index, text), Problem: k != Skipped}
	if o, ok := n.View().Object(linkmeta.FindingKind, k.Name(m.Link, id)); ok && k != Unverified && linkmeta.Decode[linkmeta.Finding](o) == f {
		return nil
	}
	return n.Put(ctx, f.Change(k.Name(m.Link, id)))
}

// Recorded returns a link's stored findings, and apart from them those that no longer apply.
func Recorded(v *mirror.View, link string) (found finding.Findings, obsolete []controller.Object) {
	for _, o := range linkmeta.Owned(v.Image, linkmeta.FindingKind, link) {
		f := linkmeta.Decode[linkmeta.Finding](o)
		switch _, deployed := v.Deployment(f.Topology); {
		case deployed, f.Created != v.Mirrors[f.Topic].Created:
			obsolete = append(obsolete, o)
		case f.Problem:
			found.Problems = append(found.Problems, finding.Problem{Topic: f.Topic, Text: f.Text})
		default:
			found.Note("%s", finding.Problem{Topic: f.Topic, Text: f.Text})
		}
	}
	return found, obsolete
}

// AddRecorded adds a link's stored findings, without the problems of topics that are not wanted.
func AddRecorded(f *finding.Findings, v *mirror.View, link string, wanted func(topic string) bool) {
	found, _ := Recorded(v, link)
	f.Notes = append(f.Notes, found.Notes...)
	for _, p := range found.Problems {
		if p.Topic == "" || wanted(p.Topic) {
			f.Problems = append(f.Problems, p)
		}
	}
}
