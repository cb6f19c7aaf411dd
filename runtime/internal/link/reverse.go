package link

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/topologies/configs"
)

// reverse makes this cluster a mirror of the one that took over from it. Raft cannot take back
// committed entries, so a topic that went further here is copied again, after its extra records
// are saved.
func reverse(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	switch isNew := s.link.Version == controller.ObjectAbsent; {
	case !isNew && s.link.State != linkapi.Promoted && s.link.State != linkapi.Reversing:
		return r, fmt.Errorf("link %s is %s; reverse is run on the cluster that was the source, after a promotion or failover", q.Name, s.link.State)
	case !bytes.Equal(linkmeta.JSON(q), linkmeta.JSON(linkapi.LinkRequest{Name: q.Name})), isNew: // any setting replaces all
		if err := configure(s, q); err != nil {
			return r, err
		}
	}
	if _, err := s.readSource(ctx); err != nil {
		return r, err
	}
	taken := takenOver(s)
	if len(taken) == 0 && s.link.State != linkapi.Reversing {
		return r, errors.New("the source has taken no topic over from this cluster; run reverse on the cluster that lost its topics to a promotion or failover, with --from naming the other one")
	}
	s.link.Standby = s.link.Standby || slices.ContainsFunc(taken, func(m mirror) bool { return s.export.Mirrors[m.Topic].Standby })
	_, local, err := bothSides(ctx, s)
	if err = cmp.Or(err, checkStandby(s)); err != nil {
		return r, err
	}
	if s.link.State != linkapi.Reversing {
		if err := retry(ctx, cutoverWait, func() error { return commitsDone(ctx, s.local) }); err != nil {
			return r, err
		}
	}
	s.link.State, s.link.Reversed, s.link.Failover, s.link.KeepTopologies = linkapi.Reversing, true, false, false
	if err := store(ctx, s); err != nil {
		return r, err
	}
	if err := becomeStandby(ctx, s); err != nil {
		return r, err
	}
	ends, err := freeze(ctx, s, taken)
	if err != nil {
		return r, err
	}
	for _, m := range taken {
		if err := follow(ctx, s, local, s.view().mirrors[m.Topic], ends); err != nil {
			return r, fmt.Errorf("%s: %w", m.Topic, err)
		}
	}
	s.link.State = linkapi.Mirroring
	if err := s.save(ctx); err != nil {
		return r, err
	}
	topics, err := s.readSource(ctx)
	if err == nil {
		err = planTopics(ctx, s, topics).apply(ctx, s)
	}
	s.syncOf(s.link.Name).publish(findings{problems: s.problems})
	r.Summary = fmt.Sprintf("link %s mirrors %s from %s", q.Name, countOf(s.mirrors(linkapi.Mirroring)), s.link.From)
	return r, err
}

// commitsDone fails while an acknowledged commit lacks markers, which a frozen topic would refuse.
func commitsDone(ctx context.Context, c *cluster) error {
	pending, err := c.admin.ListTransactions(ctx, nil, []string{"PrepareCommit"})
	if len(pending) > 0 {
		return errors.New("transactions are being committed here; stop their producers, and see sluice cluster health")
	}
	return err
}

// takenOver returns the topics that the source has promoted since this cluster last did.
func takenOver(s *session) (taken []mirror) {
	view := s.view()
	wanted := s.topicFilter()
	for _, t := range view.Topics() {
		ours, _ := linkmeta.FindMirror(view.Image, t.ID)
		theirs := s.export.Mirrors[t.Name]
		writable := ours.State == "" || ours.State == linkapi.Promoted || ours.State == linkapi.Frozen && ours.Link == s.link.Name
		if wanted(t.Name) && !t.Internal && writable && theirs.ID == t.ID && theirs.State == linkapi.Promoted && theirs.Origin == view.ClusterID && theirs.Generation > ours.Generation {
			ours.Topic = t.Name
			taken = append(taken, mirror{ours, len(t.Partitions)})
		} else if wanted(t.Name) && !t.Internal && writable {
			s.note("%s was not taken over by the source, and stays writable here", t.Name)
		}
	}
	return taken
}

// becomeStandby undeploys the topologies that the source has taken over, and adopts the source's
// record of what it copied from here, so that its later changes win.
func becomeStandby(ctx context.Context, s *session) error {
	if err := standDown(ctx, s); err != nil {
		return err
	}
	changes := forget(s)
	secrets := cmp.Or(s.export.Secrets, new(linkmeta.Secrets))
	for key, sum := range secrets.Copied {
		if !linkmeta.Deferred(key) {
			changes = append(changes, linkmeta.Item{Key: key, Sum: sum}.Change(s.link.Name))
		}
	}
	for _, d := range s.view().Deployments() {
		if key := linkapi.Topology + " " + d.Name; secrets.Items[key] != nil || secrets.Copied[key] != "" {
			if _, err := s.control().Deploy(ctx, controller.Deployment{Name: d.Name, At: time.Now().UnixMilli(), By: "link " + s.link.Name}); err != nil {
				return err
			}
			s.note("%s is undeployed here", key)
		}
	}
	return s.put(ctx, changes...)
}

// freeze makes topics read-only, and returns their final offsets.
func freeze(ctx context.Context, s *session, mirrors []mirror) (map[partition.ID]replicaReport, error) {
	var changes []controller.ObjectChange
	for _, m := range mirrors {
		m.Link, m.State = s.link.Name, linkapi.Frozen
		changes = append(changes, m.Change())
	}
	if err := s.put(ctx, changes...); err != nil {
		return nil, err
	}
	return awaitFrozen(ctx, s, mirrors, nil)
}

// awaitFrozen also aborts the open transactions of the topics in seal.
func awaitFrozen(ctx context.Context, s *session, mirrors []mirror, seal []string) (reports map[partition.ID]replicaReport, err error) {
	err = retry(ctx, cutoverWait, func() error {
		reports, _ = s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Step: linkapi.Frozen, Seal: seal})
		return allReported(reports, mirrors...)
	})
	return reports, err
}

// follow turns a frozen topic into a mirror, or deletes it so that it is copied again.
func follow(ctx context.Context, s *session, local side, m mirror, ends map[partition.ID]replicaReport) error {
	theirs := s.export.Mirrors[m.Topic]
	if m.partitions <= len(theirs.Ends) && !slices.ContainsFunc(partitionsOf(m), func(id partition.ID) bool { return ends[id].End > theirs.Ends[id.Index] }) {
		m = newMirror(s, m.Topic, m.ID, m.partitions)
		if t, ok := s.view().Topic(m.Topic); ok { // so that what the source has unset goes
			m.Configs = usableConfigs(s.newSession(s.link), m.Topic, maps.Clone(t.Configs))
		}
		return s.put(ctx, m.Change())
	}
	ends, err := awaitFrozen(ctx, s, []mirror{m}, []string{m.Topic})
	if err == nil {
		err = saveCut(ctx, s, local, m, ends)
	}
	if err != nil {
		return err
	}
	if t, ok := s.view().Topic(m.Topic); ok && t.Configs[configs.RegistryGuard] == "true" {
		s.note("%s: import any schemas among its saved records at the source, in mode IMPORT, or records with their ids cannot be decoded", m.Topic)
	}
	if t, ok := s.view().Topic(m.Topic); ok && t.Tiered() {
		return errors.New("it went further here and must be copied again, which deletes its tiered records; check that the source has the history that you need, delete the topic here, run reverse again, and switch its tiering on again")
	}
	s.note("%s went further here than the source had copied, and is copied again", m.Topic)
	return deleteTopics(ctx, s, []mirror{m})
}

// saveCut copies to a new topic the committed records that the source lacks or has aborted.
func saveCut(ctx context.Context, s *session, local side, m mirror, ends map[partition.ID]replicaReport) error {
	theirs := s.export.Mirrors[m.Topic]
	name := fmt.Sprintf("%.230s.cut-%d", m.Topic, theirs.Generation)
	out, err := newWriter(local.cluster, recordBytesMax)
	if err != nil {
		return err
	}
	defer out.close()
	for _, id := range partitionsOf(m) {
		s.progress("saving the records of %s that the source lacks", id)
		saved, err := savedUpTo(ctx, local, partition.ID{Topic: name, Index: id.Index})
		if err != nil {
			return err
		}
		in := local.read(id, max(saved, offsetAt(theirs.Stable, id.Index), ends[id].Start), ends[id].End, readCommitted)
		for r := in.next(ctx); r != nil && out.failure() == nil; r = in.next(ctx) {
			if r.Offset < offsetAt(theirs.Ends, id.Index) && !r.Attrs.IsTransactional() {
				continue
			}
			if _, exists := s.view().Topic(name); !exists {
				configs := map[string]*string{"cleanup.policy": new("delete"), "retention.ms": new("-1"), "retention.bytes": new("-1"), "max.message.bytes": new(strconv.Itoa(recordBytesMax))}
				if err := firstError(s.control().CreateTopics(ctx, []controller.NewTopic{{Name: name, Partitions: int32(m.partitions), Factor: -1, Configs: configs}}, false)); err != nil {
					return err
				}
			}
			r.Headers = append(slices.Clip(r.Headers), kgo.RecordHeader{Key: offsetHeader, Value: strconv.AppendInt(nil, r.Offset, 10)})
			out.write(ctx, partition.ID{Topic: name, Index: id.Index}, r, -1)
		}
		if err := cmp.Or(in.err, out.flush(ctx)); err != nil {
			return err
		}
	}
	if out.written > 0 {
		s.note("%s: saved %s that the source lacks in topic %s", m.Topic, plural(out.written, "record"), name)
	}
	return nil
}

// offsetHeader is the last header of a saved record.
const offsetHeader = "sluice.offset"

// savedUpTo returns the offset at which an interrupted saveCut goes on.
func savedUpTo(ctx context.Context, local side, cut partition.ID) (int64, error) {
	if _, exists := local.known[cut.Topic]; !exists {
		return 0, nil
	}
	ends, err := local.list(ctx, highWatermark, []partition.ID{cut})
	if err != nil || ends[cut] == 0 {
		return 0, err
	}
	in := local.read(cut, ends[cut]-1, ends[cut], readUncommitted)
	if r := in.next(ctx); r != nil && len(r.Headers) > 0 && r.Headers[len(r.Headers)-1].Key == offsetHeader {
		last, err := strconv.ParseInt(string(r.Headers[len(r.Headers)-1].Value), 10, 64)
		return last + 1, err
	}
	return 0, cmp.Or(in.err, fmt.Errorf("topic %s holds other records; delete it", cut.Topic))
}
