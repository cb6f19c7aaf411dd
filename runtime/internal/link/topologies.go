package link

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// statePrefix begins the names of the topics in which topic channels keep their positions.
const statePrefix = "sluice.state."

// deployTopologies starts what a standby has kept. Once it is promoted, that is only what was refused.
func deployTopologies(ctx context.Context, s *session) error {
	for key, item := range copiedItems(s) {
		var d controller.Deployment
		if json.Unmarshal(item.Value, &d) != nil {
			continue // no topology
		}
		finding := s.link.Name + "/" + key
		_, refused := s.view().Object(linkmeta.FindingKind, finding)
		if _, deployed := s.view().Deployment(d.Name); deployed || s.link.State == linkapi.Promoted && !refused {
			continue
		}
		d.At, d.By = time.Now().UnixMilli(), "link "+s.link.Name
		_, err := s.control().DeployIf(ctx, d, controller.NotDeployed)
		if errors.As(err, new(*controller.Refusal)) {
			text := fmt.Sprintf("%s is not deployed: %s; remove the cause and run sluice link failover again, or use sluice deploy", key, describe(err))
			err = s.put(ctx, linkmeta.Finding{Topology: d.Name, Text: text, Problem: true}.Change(finding))
		} else if err == nil {
			reportDeployed(s, d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func reportDeployed(s *session, d controller.Deployment) {
	if release, err := fleet.ReleaseOf(d.Text); err == nil && len(release.Agents) > 0 {
		s.fail("", fmt.Errorf("topology %s is deployed, but its edge hosts must join this cluster; see sluice fleet token create", d.Name))
		return
	}
	s.note("topology %s is deployed; sluice health shows when it runs", d.Name)
}

// rewindChannels takes topic channels back to where the copy of their topic stopped. Otherwise they
// would skip the new records at the offsets that they had read at the source.
func rewindChannels(ctx context.Context, s *session) error {
	ends := map[[16]byte][]int64{}
	for _, m := range s.mirrors() {
		ends[m.ID] = m.Ends
	}
	for _, m := range s.mirrors() {
		if strings.HasPrefix(m.Topic, statePrefix) {
			if err := rewindChannel(ctx, s, m, ends); err != nil {
				return fmt.Errorf("%s: %w", m.Topic, err)
			}
		}
	}
	return nil
}

func rewindChannel(ctx context.Context, s *session, state mirror, ends map[[16]byte][]int64) error {
	if err := s.connect(); s.local == nil { // the source is not needed
		return err
	}
	id := partition.ID{Topic: state.Topic}
	starts, err1 := s.local.list(ctx, logStart, []partition.ID{id})
	now, err2 := s.local.list(ctx, highWatermark, []partition.ID{id})
	if err := cmp.Or(err1, err2); err != nil || now[id] != state.Ends[0] { // it is rewound, or in use
		return err
	}
	in := side{cluster: s.local}.read(id, starts[id], now[id], readUncommitted)
	values := channel.RewindTopicState(func(yield func(int64, []byte) bool) {
		for r := in.next(ctx); r != nil; r = in.next(ctx) {
			if !yield(r.Offset, r.Value) {
				return
			}
		}
		yield(now[id]-1, nil)
	}, ends)
	if in.err != nil || len(values) == 0 {
		return in.err
	}
	out, err := newWriter(s.local, recordBytesMax)
	if err != nil {
		return err
	}
	defer out.close()
	for i, value := range values {
		out.write(ctx, id, &kgo.Record{Value: value}, now[id]+int64(i))
	}
	return out.flush(ctx)
}
