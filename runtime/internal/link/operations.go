package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/registry"
	"github.com/sluicehq/sluice/topologies/configs"
)

const (
	linksMax    = 100
	throttleMin = 1 << 10 // bytes per second
)

var linkName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// Operation is a verb of the admin API.
type Operation struct {
	Name string
	// ReadOnly operations run on any node, and at any time. The others need the Coordinator.
	ReadOnly bool
	mayBeNew bool // the link need not exist
	run      func(context.Context, *session, linkapi.LinkRequest) (linkapi.LinkResult, error)
}

// Operations lists them all.
var Operations = []Operation{
	{Name: "plan", ReadOnly: true, mayBeNew: true, run: plan},
	{Name: "create", mayBeNew: true, run: create},
	{Name: "update", run: update},
	{Name: "verify", ReadOnly: true, run: verify},
	{Name: "pause", run: switchTo(linkapi.Paused)},
	{Name: "resume", run: switchTo(linkapi.Mirroring)},
	{Name: "promote", run: notingSettings(promote)},
	{Name: "failover", run: failover},
	{Name: "reverse", mayBeNew: true, run: reverse},
	{Name: "rollback", run: rollback},
	{Name: "delete", run: remove},
	{Name: allowStandbyName, mayBeNew: true, run: allowStandby},
	{Name: "import", mayBeNew: true, run: importStep},
}

// Topics returns the names of a link's topics: those in one of states, or all.
func (s *Service) Topics(link string, states ...linkapi.State) []string {
	if !s.running() {
		return nil
	}
	return topicNames(s.view().of(link, states...))
}

// allowStandbyName is the one operation whose name is a principal's.
const allowStandbyName = "allow-standby"

// Do starts an operation, or asks about the job that q names. It returns within seconds.
func (s *Service) Do(ctx context.Context, op Operation, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	switch {
	case !s.running():
		return r, ErrUnavailable
	case op.Name != allowStandbyName && !linkName.MatchString(q.Name):
		return r, invalid("%.80q is no name for a link: use up to 64 letters, digits, '.', '_' and '-'", q.Name)
	case q.Rehearse && op.Name != "failover":
		return r, invalid("only a failover can be rehearsed")
	case q.DryRun && op.Name != "promote" && op.Name != "rollback":
		return r, invalid("only promote and rollback have a dry run")
	case q.CopyBack != nil && op.Name != "promote":
		return r, invalid("only promote starts or stops a copy back")
	case q.Job == "":
		request := q
		q.Job, err = s.jobs.start(task.Logged(s.Log, "link "+op.Name), func(ctx context.Context, j *job) error { return op.perform(ctx, s, request, j) })
		if err != nil {
			return r, err
		}
	}
	return s.jobs.await(ctx, q.Job)
}

func (op Operation) perform(ctx context.Context, service *Service, q linkapi.LinkRequest, j *job) (err error) {
	s := service.newSession(linkmeta.Link{})
	defer s.close()
	s.awaitsSource = op.Name != "failover"
	s.progress = func(format string, args ...any) { j.progress.Store(new(fmt.Sprintf(format, args...))) }
	if !op.ReadOnly {
		s.progress("waiting for another operation on the link")
		state := s.syncOf(q.Name)
		if err := state.acquire(ctx); err != nil {
			return err
		}
		defer state.release()
	}
	s.progress("waiting for the controller")
	if err := s.control().CatchUp(ctx); err != nil {
		return err
	}
	var exists bool
	switch s.link, exists = linkmeta.FindLink(s.view().Image, q.Name); {
	case !op.ReadOnly && exists && !s.coordinates():
		return errors.New("the controller has just moved; run the command again")
	case !exists && !op.mayBeNew:
		return notFound(q.Name)
	case s.view().Fence().Kind == lineage.Restoring:
		return s.view().fenced(s.link)
	}
	s.progress("%s is running", op.Name)
	j.result, err = op.run(ctx, s, q)
	j.result.Problems, j.result.Notes = s.problemTexts(), s.noteTexts()
	return err
}

func notFound(name string) error {
	return fmt.Errorf("%w: %.80q; sluice link list shows them", ErrNotFound, name)
}

func checkSettings(l linkapi.LinkSettings) error {
	_, err := linkapi.Filter(slices.Concat(l.Topics, l.Groups), l.Exclude)
	switch {
	case err != nil:
		return invalid("%s", err)
	case l.From == "" || strings.Contains(l.From, "@"):
		return invalid("name the source's brokers with --from HOST:PORT, and its credentials with --from-config")
	case l.Throttle != 0 && l.Throttle < throttleMin:
		return invalid("the throttle is %d bytes per second; use at least %d, or 0 for none", l.Throttle, throttleMin)
	case slices.ContainsFunc(l.Skip, func(what string) bool { return !slices.Contains([]string{"acls", "quotas", "groups"}, what) }):
		return invalid("only acls, quotas and groups can be skipped, not %.80q", l.Skip)
	}
	return nil
}

// configure applies q to the session's link without storing it. Credentials stay with their address.
func configure(s *session, q linkapi.LinkRequest) error {
	if q.From != s.link.From || q.Config != nil {
		s.link.Config = q.Config
	}
	s.link.LinkSettings = q.LinkSettings
	return checkSettings(q.LinkSettings)
}

// store saves a link that begins to follow its source, and may be the cluster's first.
func store(ctx context.Context, s *session, changes ...controller.ObjectChange) error {
	if s.link.Version == controller.ObjectAbsent && len(s.view().links) >= linksMax {
		return invalid("a cluster has at most %d links; delete one", linksMax)
	}
	if err := s.control().Enable(ctx, controller.FeatureLinks); err != nil {
		return err
	}
	if s.link.From != "" {
		s.syncOf(s.link.Name).reset()
		var source linkmeta.Source
		if s.link.Standby {
			source = linkmeta.Source{Lineage: s.export.Lineage, Progress: s.export.Progress, Brokers: s.export.Brokers}
		}
		changes = append(changes, source.Change(s.link.Name))
	}
	return s.save(ctx, changes...)
}

// survey is what plan and create have in common. It changes nothing.
func survey(ctx context.Context, s *session, q linkapi.LinkRequest) (topics map[string]sourceTopic, p topicPlan, err error) {
	if s.link.Version != controller.ObjectAbsent {
		return nil, p, fmt.Errorf("link %s exists; change it with sluice link update, or choose another name", q.Name)
	}
	if err = configure(s, q); err == nil {
		topics, err = s.readSource(ctx)
	}
	if err = cmp.Or(err, checkStandby(s)); err != nil {
		return nil, p, err
	}
	for _, pattern := range q.Topics {
		matches, _ := linkapi.Filter([]string{pattern}, nil) // checkSettings has compiled it
		found := false
		for name := range topics {
			found = found || matches(name)
		}
		if !found {
			s.note("%q matches no topic yet that the link may describe; patterns are regular expressions", pattern)
		}
	}
	if _, has := topics[registry.Topic]; has && !s.topicFilter()(registry.Topic) {
		s.note("%s is left out, so the schema ids in the copied records are valid only in the source's registry", registry.Topic)
	}
	if s.export.Cluster != "" && !s.link.Standby {
		s.note("users and topologies are copied only with --standby, as are edge hosts and links")
	}
	return topics, planTopics(ctx, s, topics), nil
}

func create(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	_, p, err := survey(ctx, s, q)
	if err != nil {
		return r, err
	}
	if len(p.create) == 0 && len(s.problems) > 0 {
		r.Summary = "no link was created: none of its topics can be copied"
		return r, nil
	}
	s.link.State = linkapi.Mirroring
	if err := store(ctx, s); err != nil {
		return r, err
	}
	if !s.link.Standby {
		// Now, because a node may be down at the promotion. If this fails, promote tries again and says why.
		_ = s.control().Enable(ctx, controller.FeatureCutover)
	}
	s.fail("", p.apply(ctx, s))
	first := s.newPass()
	first.readItems(ctx)
	s.fail("", first.copyItems(ctx))
	s.syncOf(s.link.Name).publish(s.findings)
	first.noteLocalGrants()
	r.Summary = fmt.Sprintf("link %s was created, and mirrors %s", q.Name, countOf(s.mirrors()))
	return r, nil
}

func update(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	if q.Standby != s.link.Standby || s.link.From == "" {
		return r, invalid("a link cannot become a standby or an import, or stop being one")
	}
	reconnect := q.From != s.link.From || q.Config != nil
	if err = configure(s, q); err == nil && reconnect {
		_, err = s.readSource(ctx)
	}
	if err != nil {
		return r, err
	}
	return linkapi.LinkResult{Summary: "link " + q.Name + " was updated"}, s.save(ctx)
}

func switchTo(state linkapi.State) func(context.Context, *session, linkapi.LinkRequest) (linkapi.LinkResult, error) {
	return func(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
		if s.link.State == linkapi.Rehearsing && state == linkapi.Mirroring {
			return endRehearsal(ctx, s, q.AcceptSource)
		}
		if s.link.State != linkapi.Mirroring && s.link.State != linkapi.Paused {
			if slices.ContainsFunc(s.mirrors(), mirror.copiesBack) {
				return r, fmt.Errorf("link %s is %s, and only copies back; sluice link promote --copy-back=false stops that", q.Name, s.link.State)
			}
			return r, fmt.Errorf("link %s is %s, and copies nothing", q.Name, s.link.State)
		}
		if q.AcceptSource {
			if err := acceptSource(ctx, s); err != nil {
				return r, err
			}
		}
		s.link.State, s.link.KeepTopologies = state, false
		if err = s.save(ctx); err == nil {
			backoff.Sleep(ctx, 2*reconcileEvery) // until the fetchers have seen it
		}
		return linkapi.LinkResult{Summary: fmt.Sprintf("link %s is %s", q.Name, state)}, err
	}
}

func deleteTopics(ctx context.Context, s *session, mirrors []mirror) error {
	var refs []controller.TopicRef
	for _, m := range mirrors {
		refs = append(refs, controller.TopicRef{ID: m.ID})
		if t, ok := s.view().TopicByID(m.ID); ok && t.Configs[configs.RegistryGuard] == "true" { // the source has the registry
			lift := controller.Alteration{
				Resource: controller.Resource{Kind: controller.TopicResource, Name: t.Name},
				Ops:      []controller.ConfigOp{{Name: configs.RegistryGuard, Op: controller.Set, Value: new("false")}},
			}
			if err := controller.FirstError(s.control().AlterConfigs(ctx, []controller.Alteration{lift}, false)); err != nil {
				return err
			}
		}
	}
	return controller.FirstError(s.control().DeleteTopics(ctx, refs))
}

// remove deletes the link last, so that it can be run again.
func remove(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	readOnly := s.mirrors(linkapi.Mirroring, linkapi.Frozen)
	switch {
	case s.link.State == linkapi.Rehearsing:
		return r, rehearsing(s.link)
	case s.link.State == linkapi.Stopping || len(s.mirrors(linkapi.Stopping, linkapi.Sealing)) > 0:
		return r, errors.New("a cut-over is under way; see sluice link status")
	case len(unfinished(s.link, s.mirrors())) > 0:
		return r, errors.New("frozen topics hold records that the source lacks; finish the reverse or rollback, or use sluice link failover")
	case len(readOnly) > 0 && !q.DeleteTopics:
		return r, fmt.Errorf("the link has %s; keep them with sluice link promote or failover, or pass --delete-topics", plural.Count(len(readOnly), "read-only topic"))
	}
	if err := deleteTopics(ctx, s, readOnly); err != nil {
		return r, err
	}
	image := s.view().Image
	if s.link.Standby && s.link.State == linkapi.Promoted {
		s.note("an old primary that returns is no longer told that this cluster has taken over")
	}
	changes := append(forget(s), deletions(savepointParts(s))...)
	for _, o := range image.Objects(linkapi.MirrorKind) {
		if m := linkmeta.Decode[linkmeta.Mirror](o); m.Link == q.Name {
			m.Link, m.Configs = "", nil
			changes = append(changes, m.Change())
		} else if m.PromotedBy == q.Name {
			m.PromotedBy = ""
			changes = append(changes, m.Change())
		}
	}
	changes = append(changes, controller.ObjectChange{Kind: linkmeta.SourceKind, Name: q.Name})
	s.syncOf(q.Name).reset()
	r.Summary = fmt.Sprintf("link %s was deleted, with %s", q.Name, plural.Count(len(readOnly), "read-only topic"))
	return r, s.put(ctx, append(changes, controller.ObjectChange{Kind: linkmeta.LinkKind, Name: q.Name})...)
}

// forget deletes the link's items, findings and checkpoints.
func forget(s *session) []controller.ObjectChange {
	image := s.view().Image
	changes := deletions(slices.Concat(linkmeta.Owned(image, linkmeta.ItemKind, s.link.Name), linkmeta.Owned(image, linkmeta.FindingKind, s.link.Name)))
	for _, o := range linkmeta.Owned(image, linkmeta.CopyBackKind, s.link.Name) { // of any version: the copier still runs
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name})
	}
	return changes
}

func deletions(objects []controller.Object) (changes []controller.ObjectChange) {
	for _, o := range objects {
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name, IfVersion: o.Version})
	}
	return changes
}

func allowStandby(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	if user, ok := strings.CutPrefix(q.Name, "User:"); !ok || user == "" || user == "*" {
		return r, invalid("%.80q is not one principal such as User:standby", q.Name)
	}
	change := controller.ObjectChange{Kind: linkmeta.StandbyKind, Name: q.Name}
	if !q.Revoke {
		change.Value = linkmeta.Present
	}
	if err = s.control().Enable(ctx, controller.FeatureLinks); err == nil {
		err = s.put(ctx, change)
	}
	var allowed []string
	for _, o := range s.view().Objects(linkmeta.StandbyKind) {
		allowed = append(allowed, o.Name)
	}
	r.Summary = "users and topologies may be copied by " + cmp.Or(strings.Join(allowed, ", "), "nobody")
	return r, err
}
