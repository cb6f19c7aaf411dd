package standby

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

const (
	// A source that starts waits for a notice, so noticeEvery is part of its start time.
	noticeEvery   = 500 * time.Millisecond
	noticeTimeout = 3 * time.Second
	// loginBackoff keeps refused logins from filling the source's log.
	loginBackoff = 5 * time.Second
	// noticeGenerations keeps a notice below the size limit of its request.
	noticeGenerations = 40
)

// Notifier is the standby's side of a link's notices.
type Notifier struct {
	*session.Node
	Standbys *Standbys   // hears the answers
	IsAhead  func() bool // see syncer.State.IsAhead
}

// Start sends a standby's notices until ctx ends. Each of the source's addresses has its own
// loop, so that a dead one delays no other.
func (s Notifier) Start(ctx context.Context, run *supervise.Run, l linkmeta.Link) {
	if !l.Standby {
		return
	}
	for address := range strings.SplitSeq(l.From, ",") {
		one := l
		one.From = address
		run.Start(func() {
			for run.Proceed() && ctx.Err() == nil {
				pause := noticeEvery
				if errors.Is(s.notifyBroker(ctx, run, one), kerr.SaslAuthenticationFailed) {
					pause = loginBackoff
				}
				backoff.Sleep(ctx, pause)
			}
		})
	}
}

// notifyBroker sends notices until one fails. The sync loop reports a source that does not answer.
func (s Notifier) notifyBroker(ctx context.Context, run *supervise.Run, l linkmeta.Link) error {
	source, err := cluster.ConnectSource(l)
	if err != nil {
		return err
	}
	defer source.Close()
	for ; run.Proceed() && ctx.Err() == nil; backoff.Sleep(ctx, noticeEvery) {
		if s.View().Fenced(l) != nil {
			continue
		}
		answer, err := notify(ctx, source, s.noticeOf(l))
		if err == nil && len(answer.Lineage) > 0 {
			err = s.Standbys.accept(ctx, answer)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func notify(ctx context.Context, c *cluster.Cluster, n linkmeta.Notice) (answer linkmeta.Notice, err error) {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(linkmeta.NoticeTag, linkmeta.JSON(n))
	resp, err := req.RequestWith(ctx, c.SeedBrokers()[0])
	if err == nil {
		answer, _ = linkmeta.NoticeIn(&resp.UnknownTags)
	}
	return answer, err
}

func (s Notifier) noticeOf(l linkmeta.Link) linkmeta.Notice {
	view := s.View()
	n := linkmeta.Notice{Source: l.Cluster, Cluster: view.ClusterID, Link: l.Name, Lineage: view.Lineage()}
	n.Promoted = l.State == linkapi.Stopping || l.State == linkapi.Promoted
	n.Ahead = !n.Promoted && s.IsAhead()
	if extra := len(n.Lineage) - noticeGenerations; extra > 0 {
		n.Lineage = slices.Delete(n.Lineage, 1, 1+extra)
	}
	for _, b := range view.Brokers {
		if b.Host != "" && (n.Address == "" || b.Node == s.Broker().Catalog.Node()) {
			n.Address = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	return n
}
