package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
	"github.com/sluicehq/sluice/topologies"
)

// Limits and defaults of a Strategy.
const (
	maxStages      = 20
	minSoak        = 2 * time.Second // longer than minReportInterval
	maxSoak        = time.Hour
	stagedSoak     = 10 * time.Second
	defaultTimeout = 30 * time.Second
)

// Strategy is how a version reaches its hosts.
type Strategy struct {
	// Stages are how many hosts have it after each stage: "1", "10%". The last is "100%".
	Stages []string `json:"stages"`
	// Soak is how long the updated hosts must be healthy before the next stage.
	Soak time.Duration `json:"soak"`
	// Timeout is how long they may take to become healthy. With 0 their health is ignored.
	Timeout time.Duration `json:"timeout"`
	// Budget is how many hosts it may skip.
	Budget verdict.Budget `json:"budget,omitempty"`
}

// ParseStrategy reads the options of a deployment; each may be empty.
func ParseStrategy(stages, soak, timeout string) (s Strategy, err error) {
	s.Soak = minSoak
	if s.Timeout, err = time.ParseDuration(cmp.Or(timeout, defaultTimeout.String())); err != nil {
		return s, errors.New("wait is a duration, such as 30s")
	}
	if stages != "" {
		s.Stages, s.Soak = strings.Split(strings.ReplaceAll(stages, " ", ""), ","), stagedSoak
	}
	last := map[bool]int{}
	for _, stage := range s.Stages {
		digits, percent := strings.CutSuffix(stage, "%")
		n, err := strconv.Atoi(digits)
		if err != nil || n <= last[percent] || percent && n > 100 || last[true] == 100 || len(s.Stages) > maxStages {
			return s, fmt.Errorf("rollout %.100q: want up to %d growing numbers or percentages of hosts, such as 1,10%%,100%%", stages, maxStages)
		}
		last[percent] = n
	}
	if last[true] != 100 {
		s.Stages = append(s.Stages, "100%")
	}
	if s.Soak, err = time.ParseDuration(cmp.Or(soak, s.Soak.String())); err != nil || s.Soak < minSoak || s.Soak > maxSoak {
		return s, fmt.Errorf("soak %.40q: want a duration from %s to %s", soak, minSoak, maxSoak)
	}
	if s.Timeout == 0 && stages+soak != "" {
		return s, errors.New("a staged rollout needs a timeout above 0")
	}
	return s, nil
}

// size is how many of so many hosts have the version in a stage.
func (s Strategy) size(stage, hosts int) int {
	digits, percent := strings.CutSuffix(s.Stages[stage], "%")
	n, _ := strconv.Atoi(digits) // ParseStrategy has checked it
	if percent {
		return (hosts*n + 99) / 100
	}
	return min(n, hosts)
}

// Change accompanies a request that makes a version of a topology. It travels in the
// context, because the methods of deploy.Registry are released.
type Change struct {
	Author   string
	Strategy *Strategy // nil is the default
	Staged   bool      // the caller has named stages
	undoes   int       // the version that must still be the newest

	// Set by Store: the metadata before the version, and the version.
	before *controller.Image
	stored *controller.Deployment
}

type changeKey struct{}

// WithChange returns ctx with c.
func WithChange(ctx context.Context, c *Change) context.Context {
	return context.WithValue(ctx, changeKey{}, c)
}

// Prepare comes before a definition is stored. It starts the fleet's services if that has edge agents.
func Prepare(ctx context.Context, control controller.Ref, t *topologies.Topology, stored string) error {
	if len(t.Selectors()) == 0 {
		if c, ok := ctx.Value(changeKey{}).(*Change); ok && c.Staged {
			return fmt.Errorf("%w: --rollout is for edge hosts, and no agent has placement: hosts", deploy.ErrBadConfig)
		}
		return nil
	}
	if _, err := ReleaseOf(stored); err != nil {
		return err
	}
	return control.Use(ctx, controller.Fleet)
}

// Store is control.RollbackIf, with the author and the strategy of the Change in ctx.
func Store(ctx context.Context, control controller.Ref, d controller.Deployment, back, ifVersion int) (_ *controller.Deployment, err error) {
	c, ok := ctx.Value(changeKey{}).(*Change)
	if !ok || !control.Image().Uses(controller.Fleet) {
		return control.RollbackIf(ctx, d, back, ifVersion)
	}
	if d.Author, c.before = c.Author, control.Image(); c.Strategy != nil {
		s := *c.Strategy
		if c.stored != nil { // the request undoes its own version, which has failed on the nodes
			s.Timeout = 0
		}
		d.Rollout = string(encode(s))
	}
	c.stored, err = control.RollbackIf(ctx, d, back, cmp.Or(c.undoes, ifVersion))
	return c.stored, err
}

func strategyOf(d *controller.Deployment) (s Strategy) {
	if json.Unmarshal([]byte(d.Rollout), &s) != nil {
		s, _ = ParseStrategy("", "", "") // the defaults are valid
	}
	return s
}
