package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/backoff"
)

const deniedTopology = `version: 1
agents:
  audit-%d:
    channels:
      in: {type: topic, topic: receipts}
    sinks:
      out: {type: logger, channel: in}
`

const (
	// Ids of this size and pace fill the smallest budget's pool before they expire.
	leakedIDBytes = 16_000
	leakPause     = 400 * time.Millisecond
	mistakePause  = 12 * time.Second
	// branchUptime lets period.DeniedAgents, which begins again at a restart, pass for several mistakes.
	branchUptime = 90 * time.Second
)

// branch is a small node for what a busy, sound cluster never meets: a tier in which nothing
// changes, memory that is full, and agents without their ACLs.
type branch struct {
	*singleNode
	deployments int
}

func startBranch(s *site) workload {
	s.must("create the branch's tier", os.Mkdir(s.path("branch-tier"), 0o700))
	b := &branch{singleNode: startSingleNode(s, "the branch", branchMachines, "--tier", "file://"+s.path("branch-tier"),
		"--memory-budget", "16MiB", "--offsets-topic-num-partitions", "1", "--transaction-state-log-num-partitions", "1")}
	s.must("create receipts", createTopic(s.ctx, b.cluster, "receipts", 1, forever+" "+tiered))
	s.must("produce a receipt", produce(s.ctx, b.cluster.Client(), &kgo.Record{Topic: "receipts", Value: []byte("paid")}))
	return workload{
		name: "branch",
		routines: []routine{
			{b.kill(), branchUptime},
			{change{"fill the branch's memory with transactional ids", b.leakIDs}, leakPause},
			{change{"deploy to the branch without an ACL", b.forgetACL}, mistakePause},
			{change{"delete the catalog in the branch's tier", b.loseCatalog}, mistakePause},
		},
		upgrade: b.upgrade,
		verify:  b.verify,
	}
}

// leakIDs is an application that never reuses a transactional id. Each must be admitted in the end.
func (b *branch) leakIDs(rnd *rand.Rand) error {
	for range 20 {
		name := fmt.Sprint("job-", rnd.Uint64())
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID = new(name + strings.Repeat(".", leakedIDBytes))
		request.TransactionTimeoutMillis = int32(transactionTimeout.Milliseconds())
		err := eventually(b.site.ctx, func(ctx context.Context) error {
			answer, err := request.RequestWith(ctx, b.cluster.Client())
			if err != nil {
				return err
			}
			if answer.ErrorCode != 0 {
				return fmt.Errorf("%s is refused with error code %d", name, answer.ErrorCode)
			}
			b.site.check("a producer id", b.site.ids.bind(fmt.Sprint("the branch's producer id ", answer.ProducerID), name))
			return nil
		})
		if err != nil {
			return err
		}
		backoff.Sleep(b.site.ctx, leakPause)
	}
	return nil
}

// forgetACL checks that health names the missing ACL, and removes the agent.
func (b *branch) forgetACL(*rand.Rand) error {
	b.deployments++
	path := b.site.path("audit.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, deniedTopology, b.deployments), 0o600); err != nil {
		return err
	}
	if _, err := b.cluster.insist("deploy", path, "--no-wait"); err != nil {
		return err
	}
	err := eventually(b.site.ctx, func(ctx context.Context) error {
		_, err := b.cluster.run(ctx, "health")
		if !strings.Contains(fmt.Sprint(err), fmt.Sprint("sluice acl allow User:agent-audit-", b.deployments)) {
			return fmt.Errorf("health does not name the missing ACL: %v", err)
		}
		return nil
	})
	return errors.Join(err, eventually(b.site.ctx, func(ctx context.Context) error {
		// The list is asked second: health may name the agent before its topology is listed.
		err := b.node.api.Undeploy(ctx, "audit")
		if err != nil {
			if deployed, listErr := b.node.api.Topologies(ctx); listErr == nil && len(deployed) == 0 {
				return nil // after an attempt whose answer was lost
			}
		}
		return err
	}))
}

// inTier lists files below the directory of the branch's incarnation.
func (b *branch) inTier(pattern string) []string {
	files, _ := filepath.Glob(b.site.path("branch-tier", "*", pattern)) // the pattern is valid
	return files
}

// loseCatalog checks that a catalog comes back, without which the tier could not be restored.
func (b *branch) loseCatalog(*rand.Rand) error {
	// A node takes a store with nothing in it for the wrong one.
	if err := reaches(b.site.ctx, "uploads", 1, func() int64 { return int64(len(b.inTier("*/*"))) }); err != nil {
		return err
	}
	for _, file := range b.inTier("catalog-*") {
		if err := os.RemoveAll(file); err != nil {
			return err
		}
	}
	return reaches(b.site.ctx, "catalogs", 1, func() int64 { return int64(len(b.inTier("catalog-*"))) })
}

func (b *branch) verify(ctx context.Context) error {
	got, err := contents(ctx, b.cluster, "receipts")
	_, healthErr := b.cluster.insist("health")
	return errors.Join(err, healthErr, sameSequence("receipts", got, []string{`0@0 ""="paid"`}))
}
