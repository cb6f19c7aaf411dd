package agentstore

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

const (
	readsMax   = 8 // stores that one start reads for warnings
	retriesMax = 8 // of reading a running agent's store, whose files change meanwhile
)

// refusal names the choices if running with chosen, or a new store for nil, leaves something behind.
func (s *search) refusal(chosen *candidate) error {
	var choices, stranded string
	for _, c := range s.stores {
		stake := stakeIn(c, chosen, s.me)
		switch held := s.held(c, stake); {
		case len(held) == 0:
		case stake.events || stake.journal || stake.newer:
			choices += c.offer(held)
		default: // it is no choice: channels of one name would send its owner's events to this agent's sinks
			stranded += fmt.Sprintf("The store of %s has %s in removed channels.\n", c.ownerName(), held[0])
		}
	}
	switch {
	case choices == "" && stranded == "":
		return nil
	case chosen == nil:
		choices += choice(s.freePlace().Dir, "starts with an empty store")
	default:
		choices += chosen.offer(s.held(chosen, stake{events: true, journal: len(chosen.journals) > 0}))
	}
	return fmt.Errorf("cannot tell which store to use (SL0553). Start once with one of these; the choice is remembered:\n%s%s"+
		"What the other stores hold stays in them. To split or merge agents, first run the old configuration until its channels are empty", choices, stranded)
}

func (c *candidate) offer(held []string) string {
	text := fmt.Sprintf("takes the store of %s, with %s", c.ownerName(), cmp.Or(strings.Join(held, " and "), "no events"))
	if c.running {
		text += "; stop that agent first"
	}
	return choice(c.Dir, text)
}

func choice(dir, meaning string) string {
	return fmt.Sprintf("  --data %s\n      %s\n", servertext.OneLine(shellword.Quote(dir)), meaning)
}

// held describes what c really has of a stake.
func (s *search) held(c *candidate, stake stake) (held []string) {
	if stake.newer {
		held = append(held, "newer content than its copy")
	}
	if stake.journal {
		held = append(held, "the journal position of "+strings.Join(c.journals, ", ")+" (without it, the whole journal is resent unless skipToEnd is set)")
	}
	if !stake.events && !stake.removed {
		return held
	}
	state, err := s.readState(c)
	for try := 0; err != nil && c.running && try < retriesMax; try++ {
		state, err = s.readState(c)
	}
	if err != nil && !stake.events { // its agent warns of removed channels too
		return held
	} else if err != nil {
		return append(held, "content that cannot be read ("+servertext.OneLine(err.Error())+")")
	}
	if !stake.events {
		maps.DeleteFunc(state.Backlogs, func(channel string, _ int64) bool { return slices.Contains(c.owner.Channels, channel) })
	}
	if events := backlog(state); events > 0 {
		held = append(held, plural.WithCommas(events, "undelivered event"))
	}
	if stake.events && hasStagedFiles(c.Dir) {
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
		held := s.held(c, stake{events: true})
		if hasDeadLetters(c.Dir) {
			held = append(held, "dead letters")
		}
		if len(held) > 0 {
			s.Log.Warn("the store of a stopped agent holds undelivered events; to deliver them, start its configuration with --data and its path",
				"store", c.Dir, "owner", c.ownerName(), "holds", strings.Join(held, " and "))
		}
	}
}

func (c *candidate) ownerName() string {
	if c.name == "" {
		return unknownOwner
	}
	return fmt.Sprintf("agent %s from %s", servertext.OneLine(c.name), c.owner)
}

func backlog(state *persistence.AgentState) (events int64) {
	for _, n := range state.Backlogs {
		events += n
	}
	return events
}

func hasDeadLetters(store string) bool {
	queues := deadletter.NewStore(store, nil)
	return slices.ContainsFunc(queues.Names(), func(name deadletter.Name) bool {
		info, err := os.Stat(queues.InFile(name).Path())
		return err == nil && info.Size() > 0
	})
}

func hasStagedFiles(store string) bool { return !lastWrite(store, "staging/*/*/*").IsZero() }
