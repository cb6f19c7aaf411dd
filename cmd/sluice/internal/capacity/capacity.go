// Package capacity measures each stage of a topology and sizes it for a load.
package capacity

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/topologies"
)

// Flags are the flags of sluice capacity.
type Flags struct {
	Seconds        float64
	Rate           float64
	Size, Replicas int
	Kafka          bool
	Flush, Dir     string
	Version        string // of the binary, for the nodes it starts
}

// SizeMax is the largest record: a source of lines takes some more, and
// a topic takes batches of a mebibyte.
const SizeMax = 512 << 10

// capacityReport is everything that was found out.
type capacityReport struct {
	File     string          `json:"file"`
	Cores    int             `json:"cores"`
	Seconds  float64         `json:"secondsAStage"`
	Asked    capacityAsked   `json:"asked"`
	Stages   []measuredStage `json:"stages"`
	Paths    []capacityPath  `json:"paths"`
	Limits   []limit         `json:"limits"`
	Needs    []need          `json:"needs"`
	Absent   []string        `json:"absent"` // what FILE does not have, or nobody could measure
	baseline measuredStage   // of the neighbours alone
}

// measuredStage is one stage with its result.
type measuredStage struct {
	Path      string  `json:"path"`
	Stage     string  `json:"stage"` // source, channel, sink, partition, broker, producer, consumer
	Name      string  `json:"name"`
	Kind      string  `json:"kind"`
	PerSecond float64 `json:"recordsPerSecond"` // 0: not measured
	MBs       float64 `json:"mbPerSecond"`
	CPU       float64 `json:"cpuMicrosecondsPerRecord"` // of a core, neighbours included
	Why       string  `json:"notMeasured,omitempty"`
}

// capacityRun measures the stages of one file.
type capacityRun struct {
	f      *Flags
	asked  capacityAsked
	dir    string
	feed   string // the file of generated lines; "" when no source reads any
	lines  int64  // in it
	stages int    // nodes started so far
	pushes []push // to the sources of the stage that wait for senders
}

// capacityJob measures one stage.
type capacityJob struct {
	stage   measuredStage
	measure func(context.Context) (flow, error)
}

func Run(cmd *cobra.Command, f *Flags, form string, t *topologies.Topology, file string) (err error) {
	dir, err := os.MkdirTemp(f.Dir, "sluice-capacity-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	r := &capacityRun{f: f, asked: askedOf(f, t), dir: dir}
	report := &capacityReport{File: file, Cores: runtime.GOMAXPROCS(0), Seconds: f.Seconds, Asked: r.asked,
		Stages: []measuredStage{}, Paths: []capacityPath{}, Needs: []need{}, Absent: []string{}}
	ways, absent := waysOf(t)
	report.Absent = append(report.Absent, absent...)
	if needsFeed(ways) {
		if err := r.writeFeed(); err != nil {
			return err
		}
	}
	jobs := r.agentJobs(ways)
	partitions, why := topicsOf(t, f.Kafka)
	var k *kafkaCapacity
	if partitions > 0 {
		k = &kafkaCapacity{run: r, partitions: partitions}
		jobs = append(jobs, k.jobs()...)
		defer k.stop()
	} else {
		report.Absent = append(report.Absent, why)
	}
	done, err := measureAll(cmd.Context(), cmd.ErrOrStderr(), jobs)
	if err != nil {
		return err
	}
	report.conclude(ways, k, done)
	limits, jobs := r.limitJobs(ways, done)
	if done, err = measureAll(cmd.Context(), cmd.ErrOrStderr(), jobs); err != nil {
		return err
	}
	report.Limits = confirmed(limits, done)
	if len(report.Stages) > 0 && !report.anything() {
		err = &cli.ExitError{Code: cli.ExitFailed, Err: errors.New("nothing could be measured; the reasons are above")}
	}
	if form == "json" {
		return errors.Join(cli.WriteJSON(cmd.OutOrStdout(), report), err)
	}
	return errors.Join(report.write(cmd.OutOrStdout()), err)
}

// measureAll runs one job after the other. One that cannot be measured says why;
// only an interruption ends them all.
func measureAll(ctx context.Context, w io.Writer, jobs []capacityJob) ([]measuredStage, error) {
	progress := cli.NewProgress(w, int64(len(jobs)))
	defer progress.End()
	var done []measuredStage
	for _, j := range jobs {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		p := j.stage
		if p.Why == "" {
			fl, err := j.measure(ctx)
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			if err != nil {
				p.Why = err.Error()
			} else {
				p.PerSecond, p.MBs, p.CPU = fl.perSecond(), fl.perSecond()*float64(fl.size)/1e6, fl.cpuEach()*1e6
			}
		}
		done = append(done, p)
		progress.Add(1)
	}
	return done, nil
}

// anything says whether one stage at least has a rate.
func (r *capacityReport) anything() bool {
	for _, s := range r.Stages {
		if s.PerSecond > 0 {
			return true
		}
	}
	return false
}
