package agentstore

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/internal/servertext"
	"github.com/sluicehq/sluice/internal/shellword"
	"github.com/sluicehq/sluice/persistence"
)

// readsMax is how many stores one start reads for warnings.
const readsMax = 8

// refusal names the choices if running with chosen, or a new store for nil, leaves something behind.
func (s *search) refusal(chosen *candidate) error {
	var choices string
	add := func(dir, meaning string) {
		choices += fmt.Sprintf("  --data %s\n      %s\n", servertext.OneLine(shellword.Quote(dir)), meaning)
	}
	for _, c := range s.stores {
		if held := s.held(c, stakeIn(c, chosen, s.me)); len(held) > 0 {
			add(c.Dir, describe(c, held))
		}
	}
	switch {
	case choices == "":
		return nil
	case chosen == nil:
		add(s.freePlace().Dir, "starts with an empty store")
	default:
		add(chosen.Dir, describe(chosen, s.held(chosen, stake{events: true, journal: len(chosen.journals) > 0})))
	}
	return fmt.Errorf("cannot tell which store to use (SL0553). Start once with one of these; the choice is remembered:\n%s"+
		"What the other stores hold stays in them. To split or merge agents, first run the old configuration until its channels are empty", choices)
}

func describe(c *candidate, held []string) string {
	text := fmt.Sprintf("takes the store of %s, with %s", c.ownerName(), cmp.Or(strings.Join(held, " and "), "no events"))
	if c.running {
		text += "; stop that agent first"
	}
	return text
}

// held describes what c really has of a stake.
func (s *search) held(c *candidate, stake stake) (held []string) {
	if stake.newer {
		held = append(held, "newer content than its copy")
	}
	if stake.journal {
		held = append(held, "the journal position of "+strings.Join(c.journals, ", ")+" (without it, the whole journal is resent unless skipToEnd is set)")
	}
	if !stake.events {
		return held
	}
	state, err := s.readState(c)
	if err != nil {
		return append(held, "content that cannot be read ("+servertext.OneLine(err.Error())+")")
	}
	if c.running {
		maps.DeleteFunc(state.Backlogs, func(channel string, _ int64) bool { return slices.Contains(c.owner.Channels, channel) })
	}
	if events := backlog(state); events > 0 {
		held = append(held, plural.WithCommas(events, "undelivered event"))
	}
	if !c.running && hasStagedFiles(c.Dir) {
		held = append(held, "files that wait for upload")
	}
	return held
}

// warnOfBacklogs names the events in stopped stores that may have no agent any more.
func (s *search) warnOfBacklogs(chosen *candidate) {
	stores := slices.DeleteFunc(slices.Clone(s.stores), func(c *candidate) bool {
		abandoned := c.sameName && (c.fileGone || c.sameFile) || c.claim() != noClaim || c.Default && c.name == ""
		near := c.Default || c.samePath || c.fileGone
		return c.running || chosen != nil && c.id == chosen.id || !abandoned && (chosen != nil || !near)
	})
	for _, c := range stores[:min(len(stores), readsMax)] {
		if held := s.held(c, stake{events: true}); len(held) > 0 {
			s.Log.Warn("the store of a stopped agent holds undelivered events; to deliver them, start its configuration with --data and its path",
				"store", c.Dir, "owner", c.ownerName(), "holds", strings.Join(held, " and "))
		}
	}
}

func (c *candidate) ownerName() string {
	if c.name == "" {
		return "an agent of an earlier release"
	}
	return fmt.Sprintf("agent %s from %s", servertext.OneLine(c.name), c.owner)
}

func backlog(state *persistence.AgentState) (events int64) {
	for _, n := range state.Backlogs {
		events += n
	}
	return events
}

func hasStagedFiles(store string) bool {
	files, _ := fs.Glob(os.DirFS(store), "staging/*/*/*") // fails only for a bad pattern
	return len(files) > 0
}
