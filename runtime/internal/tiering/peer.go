package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// PeerPath is where nodes ask each other about the tier. It is no route of the admin API.
const PeerPath = "/peer/tier"

const (
	reportTimeout = 3 * time.Second
	// workTimeout bounds a request that uses the store. It is below peerhttp's own limit.
	workTimeout = 80 * time.Second
)

// PeerRequest asks a node about itself, and about those of the named partitions that it leads.
type PeerRequest struct {
	// Report asks for PeerReport.Leaders, and Final says that it is for a node that stops.
	Report, Final bool
	Demands       []demand
	Command       *command `json:",omitempty"`
	// Disks asks only for PeerReport.MayBeClone, which a node answers during its start too.
	Disks bool `json:",omitempty"`
	// Point has the controller make a restore point.
	Point bool
	// Made is the time of one that it has made.
	Made        time.Time `json:",omitzero"`
	Comparisons []comparison
	Refills     []refill
	// Sources are the incarnations that Refills read.
	Sources []tiered.IncarnationID
	// CatchUp has the node apply all changes of the metadata first.
	CatchUp bool
	// Written asks whether the node has records of a topic.
	Written *controller.TopicID `json:",omitempty"`
	// Deleted are topics of which the node must have nothing left.
	Deleted []controller.TopicID
}

// PeerReport answers a PeerRequest.
type PeerReport struct {
	Store            string // see progress.Store
	Backup, Draining bool
	Delivering       bool `json:",omitempty"` // see env.delivering
	Leaders          []leaderReport
	Compared         []compared
	Refilled         []refilled
	Outcome          *outcome `json:",omitempty"`
	Written          bool     `json:",omitempty"`
	MayBeClone       bool     `json:",omitempty"` // see env.genuine
	// Restoring is set only by an earlier release, in which any node may run a restore.
	Restoring bool `json:",omitempty"`
}

// ServePeer answers another node, or this one.
func (s *Service) ServePeer(ctx context.Context, q PeerRequest) (r PeerReport, err error) {
	if q.Disks {
		return PeerReport{MayBeClone: s == nil || !s.genuine.Load()}, nil
	}
	if err := s.running(); err != nil {
		return r, err
	}
	r = PeerReport{Store: s.storeID(), Backup: s.Backup, Draining: s.draining.Load(), Delivering: s.delivering.Load()}
	if q.Command != nil {
		r.Outcome, err = s.serveCommand(ctx, *q.Command)
		return r, err
	}
	if q.Point {
		return r, s.finalPoint(ctx)
	}
	if !q.Made.IsZero() {
		s.guard.point.Store(q.Made.UnixMilli())
	}
	if q.CatchUp {
		if _, err = s.freshView(ctx); err == nil {
			err = s.Broker().Progress.AwaitTopics(ctx)
		}
	}
	if err = cmp.Or(err, s.checkDeleted(q.Deleted)); err != nil {
		return r, err
	}
	s.uploader.Load().demand(q.Demands)
	if q.Report {
		r.Leaders = s.uploader.Load().reports(q.Final)
	}
	r.Written = q.Written != nil && s.hasWritten(*q.Written)
	r.Compared = s.compare(q.Comparisons)
	r.Refilled = s.refill(ctx, q.Refills, q.Sources)
	return r, nil
}

func (s *Service) running() error {
	switch {
	case s == nil:
		return refusal("this node has no tier; start it with --tier")
	case s.keeper.Load() == nil:
		return refusal("this node is still starting")
	}
	return nil
}

func (e *env) checkDeleted(ids []controller.TopicID) error {
	for _, id := range ids {
		prefix := strings.TrimSuffix(partition.LogName(id, 0), "0")
		if slices.ContainsFunc(e.Disk.Logs(), func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			return errors.New("it still has the logs of the deleted topic")
		}
	}
	return nil
}

// leading returns this node's replica of a partition, if that leads.
func (e *env) leading(at place) (ref partition.Ref, ok bool) {
	t, ok := e.view().TopicByID(at.Topic)
	if !ok {
		return ref, false
	}
	ref, err := e.Broker().Catalog.Partition(partition.ID{Topic: t.Name, Index: at.Index})
	return ref, err == nil && ref.TopicID() == at.Topic && ref.Leading()
}

func (q PeerRequest) encode() peerhttp.Request {
	return peerhttp.Request{Caller: peerhttp.AsNode, Method: http.MethodPost, Path: PeerPath, Body: encode(q)}
}

// fromEarlierRelease reports that a node does not know a field of the request, or PeerPath.
func fromEarlierRelease(err error) bool {
	status, ok := errors.AsType[*peerhttp.StatusError](err)
	return ok && (status.Status == http.StatusBadRequest || status.Status == http.StatusNotFound)
}

// askAll returns the answers, and why one node gave none. Nodes that were declared lost need not.
func (e *env) askAll(ctx context.Context, limit time.Duration, q PeerRequest) (reports map[int32]PeerReport, err error) {
	reports = map[int32]PeerReport{}
	for _, reply := range peerhttp.AskAll[PeerReport](ctx, e.Peers, limit, q.encode()) {
		if reply.Err == nil {
			reports[reply.Node.ID] = reply.Value
		} else if b, _ := e.view().Broker(reply.Node.ID); !b.ControllerOnly && !broker.GivenUp(e.Disk, b.Node, b.Store) {
			err = fmt.Errorf("node %s: %w", reply.Node.Name, reply.Err)
		}
	}
	return reports, err
}

// awaitAll repeats askAll until every node answers, or wait is over.
func (e *env) awaitAll(ctx context.Context, wait, limit time.Duration, q PeerRequest) error {
	return persist(ctx, wait, func() error {
		_, err := e.askAll(ctx, limit, q)
		return err
	})
}

// askController fails with controller.ErrNoController if there is none for stuckMax.
func (e *env) askController(ctx context.Context, q PeerRequest) (r PeerReport, err error) {
	soon, cancel := context.WithTimeout(ctx, stuckMax)
	defer cancel()
	v, err := e.freshView(soon)
	if err != nil {
		return r, controller.ErrNoController
	}
	to, err := e.Peers.Find(strconv.Itoa(int(v.Controller)))
	if err != nil {
		return r, err
	}
	body, err := e.Peers.Read(ctx, to, q.encode())
	if err == nil {
		err = json.Unmarshal(body, &r)
	}
	return r, err
}

// allNodes reports whether every node answers, and agrees.
func (e *env) allNodes(ctx context.Context, agrees func(PeerReport) bool) bool {
	reports, err := e.askAll(ctx, reportTimeout, PeerRequest{})
	for _, r := range reports {
		if !agrees(r) {
			return false
		}
	}
	return err == nil
}

// askLeaders returns the reports of the partitions whose leaders answer.
func (e *env) askLeaders(ctx context.Context, q PeerRequest) map[place]leaderReport {
	reports, _ := e.askAll(ctx, reportTimeout, q)
	return leaderReports(reports)
}

// leaderReports keeps the report of the latest leader of each partition.
func leaderReports(nodes map[int32]PeerReport) map[place]leaderReport {
	leaders := map[place]leaderReport{}
	for _, node := range nodes {
		for _, r := range node.Leaders {
			if r.Epoch >= leaders[r.place].Epoch {
				leaders[r.place] = r
			}
		}
	}
	return leaders
}
