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
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/plan"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/standby"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

var linkName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// Operation is a verb of the admin API.
type Operation struct {
	Name string
	// ReadOnly operations run on any node, and at any time. The others need the Coordinator.
	ReadOnly bool
	mayBeNew bool // the link need not exist
	run      runFunc
}

type runFunc func(context.Context, *call, linkapi.LinkRequest) (linkapi.LinkResult, error)

// call is one run of an operation. One that is ReadOnly has only the session: no turn, and no state.
type call struct {
	*syncer.Turn
	remembered *linkState
	status     standby.StatusFunc
}

// Operations lists them all.
var Operations = []Operation{
	{Name: "plan", ReadOnly: true, mayBeNew: true, run: reading(plan.Run)},
	{Name: "create", mayBeNew: true, run: changing(syncer.Create)},
	{Name: "update", run: update},
	{Name: "verify", ReadOnly: true, run: reading(syncer.Verify)},
	{Name: "pause", run: switchTo(linkapi.Paused)},
	{Name: "resume", run: switchTo(linkapi.Mirroring)},
	{Name: "promote", run: runPromote},
	{Name: "failover", run: runFailover},
	{Name: "reverse", mayBeNew: true, run: changing(standby.Reverse)},
	{Name: "rollback", run: runRollback},
	{Name: "delete", run: remove},
	{Name: allowStandbyName, mayBeNew: true, run: allowStandby},
	{Name: "import", mayBeNew: true, run: importStep},
}

func reading(run func(context.Context, *session.Session, linkapi.LinkRequest) (linkapi.LinkResult, error)) runFunc {
	return func(ctx context.Context, s *call, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
		return run(ctx, s.Session, q)
	}
}

func changing(run func(context.Context, *syncer.Turn, linkapi.LinkRequest) (linkapi.LinkResult, error)) runFunc {
	return func(ctx context.Context, s *call, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
		return run(ctx, s.Turn, q)
	}
}

func runPromote(ctx context.Context, s *call, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
	r, err := cutover.Promote(ctx, s.Turn, &s.remembered.lastLook, q)
	if err == nil && s.Source != nil && len(r.Waiting) == 0 {
		plan.NoteBreakingSettings(ctx, s.Session, q.DryRun)
	}
	return r, err
}

func runFailover(ctx context.Context, s *call, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
	return standby.Failover(ctx, s.Turn, s.status, q)
}

func runRollback(ctx context.Context, s *call, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
	return cutover.Rollback(ctx, s.Session, &s.remembered.back, q)
}

// Topics returns the names of a link's topics: those in one of states, or all.
func (s *Service) Topics(link string, states ...linkapi.State) []string {
	if !s.running() {
		return nil
	}
	return mirror.Names(s.node.View().Of(link, states...))
}

// allowStandbyName is the one operation whose name is a principal's.
const allowStandbyName = "allow-standby"

// Do starts an operation, or asks about the job that q names. It returns within seconds.
func (s *Service) Do(ctx context.Context, op Operation, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	switch {
	case !s.running():
		return r, ErrUnavailable
	case op.Name != allowStandbyName && !linkName.MatchString(q.Name):
		return r, finding.Invalid("%.80q is no name for a link: use up to 64 letters, digits, '.', '_' and '-'", q.Name)
	case q.Rehearse && op.Name != "failover":
		return r, finding.Invalid("only a failover can be rehearsed")
	case q.DryRun && op.Name != "promote" && op.Name != "rollback":
		return r, finding.Invalid("only promote and rollback have a dry run")
	case q.CopyBack != nil && op.Name != "promote":
		return r, finding.Invalid("only promote starts or stops a copy back")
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
	s := &call{Turn: &syncer.Turn{Session: session.New(service.node, linkmeta.Link{})}, status: service.Status}
	defer s.Close()
	s.AwaitsSource = op.Name != "failover"
	s.Progress = func(format string, args ...any) { j.progress.Store(new(fmt.Sprintf(format, args...))) }
	if !op.ReadOnly {
		s.Progress("waiting for another operation on the link")
		s.remembered = service.stateOf(q.Name)
		s.State = s.remembered.sync
		if err := s.State.Acquire(ctx); err != nil {
			return err
		}
		defer s.State.Release()
	}
	s.Progress("waiting for the controller")
	if err := s.Control().CatchUp(ctx); err != nil {
		return err
	}
	var exists bool
	switch s.Link, exists = linkmeta.FindLink(s.View().Image, q.Name); {
	case !op.ReadOnly && exists && !s.Coordinates():
		return errors.New("the controller has just moved; run the command again")
	case !exists && !op.mayBeNew:
		return notFound(q.Name)
	case s.View().Fence().Kind == lineage.Restoring:
		return s.View().Fenced(s.Link)
	}
	s.Progress("%s is running", op.Name)
	j.result, err = op.run(ctx, s, q)
	j.result.Problems, j.result.Notes = s.ProblemTexts(), s.NoteTexts()
	return err
}

func notFound(name string) error {
	return fmt.Errorf("%w: %.80q; sluice link list shows them", ErrNotFound, name)
}

func update(ctx context.Context, s *call, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	if q.Standby != s.Link.Standby || s.Link.From == "" {
		return r, finding.Invalid("a link cannot become a standby or an import, or stop being one")
	}
	reconnect := q.From != s.Link.From || q.Config != nil
	if err = session.Configure(s.Session, q); err == nil && reconnect {
		_, err = s.ReadSource(ctx)
	}
	if err != nil {
		return r, err
	}
	return linkapi.LinkResult{Summary: "link " + q.Name + " was updated"}, s.Save(ctx)
}

func switchTo(state linkapi.State) runFunc {
	return func(ctx context.Context, s *call, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
		if s.Link.State == linkapi.Rehearsing && state == linkapi.Mirroring {
			return standby.EndRehearsal(ctx, s.Turn, q.AcceptSource)
		}
		if s.Link.State != linkapi.Mirroring && s.Link.State != linkapi.Paused {
			if slices.ContainsFunc(s.Mirrors(), mirror.Topic.CopiesBack) {
				return r, fmt.Errorf("link %s is %s, and only copies back; sluice link promote --copy-back=false stops that", q.Name, s.Link.State)
			}
			return r, fmt.Errorf("link %s is %s, and copies nothing", q.Name, s.Link.State)
		}
		if q.AcceptSource {
			if err := syncer.AcceptSource(ctx, s.Turn); err != nil {
				return r, err
			}
		}
		s.Link.State, s.Link.KeepTopologies = state, false
		if err = s.Save(ctx); err == nil {
			backoff.Sleep(ctx, 2*cluster.PollEvery) // until the fetchers have seen it
		}
		return linkapi.LinkResult{Summary: fmt.Sprintf("link %s is %s", q.Name, state)}, err
	}
}

// remove deletes the link last, so that it can be run again.
func remove(ctx context.Context, s *call, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	readOnly := s.Mirrors(linkapi.Mirroring, linkapi.Frozen)
	switch {
	case s.Link.State == linkapi.Rehearsing:
		return r, cutover.Rehearsing(s.Link)
	case s.Link.State == linkapi.Stopping || len(s.Mirrors(linkapi.Stopping, linkapi.Sealing)) > 0:
		return r, errors.New("a cut-over is under way; see sluice link status")
	case len(mirror.Unfinished(s.Link, s.Mirrors())) > 0:
		return r, errors.New("frozen topics hold records that the source lacks; finish the reverse or rollback, or use sluice link failover")
	case len(readOnly) > 0 && !q.DeleteTopics:
		return r, fmt.Errorf("the link has %s; keep them with sluice link promote or failover, or pass --delete-topics", plural.Count(len(readOnly), "read-only topic"))
	}
	if err := session.DeleteTopics(ctx, s.Session, readOnly); err != nil {
		return r, err
	}
	image := s.View().Image
	if s.Link.Standby && s.Link.State == linkapi.Promoted {
		s.Note("an old primary that returns is no longer told that this cluster has taken over")
	}
	changes := append(session.Forget(s.Session), session.Deletions(standby.SavepointParts(s.Session))...)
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
	s.State.Reset()
	r.Summary = fmt.Sprintf("link %s was deleted, with %s", q.Name, plural.Count(len(readOnly), "read-only topic"))
	return r, s.Put(ctx, append(changes, controller.ObjectChange{Kind: linkmeta.LinkKind, Name: q.Name})...)
}

func allowStandby(ctx context.Context, s *call, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	if user, ok := strings.CutPrefix(q.Name, "User:"); !ok || user == "" || user == "*" {
		return r, finding.Invalid("%.80q is not one principal such as User:standby", q.Name)
	}
	change := controller.ObjectChange{Kind: linkmeta.StandbyKind, Name: q.Name}
	if !q.Revoke {
		change.Value = linkmeta.Present
	}
	if err = s.Control().Use(ctx, controller.Links); err == nil {
		err = s.Put(ctx, change)
	}
	var allowed []string
	for _, o := range s.View().Objects(linkmeta.StandbyKind) {
		allowed = append(allowed, o.Name)
	}
	r.Summary = "users and topologies may be copied by " + cmp.Or(strings.Join(allowed, ", "), "nobody")
	return r, err
}
