package ownership

import (
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// oracle checks a history. It knows all that has happened, and does not use the rule.
type oracle struct {
	// holders are the copies that have last taken over each site, and takeover is the generation
	// that has last made a site the primary.
	holders  [2]*cluster
	takeover lineage.Generation

	seen    map[string]int
	events  []event
	failure string
	// together counts the ticks for which two owners have been able to know of each other.
	together map[[2]*cluster]int
}

type event struct {
	at        time.Time
	who, what string
}

// noticeTicks is how long it takes to be sure of another copy's heartbeats.
const noticeTicks = 7

func (w *world) note(c *cluster, what string) {
	w.seen[what]++
	if w.failure == "" {
		w.events = append(w.events, event{w.now, c.name, what})
	}
}

func (w *world) journal() string {
	var text strings.Builder
	fmt.Fprintln(&text, "one store:", w.buckets[0] == w.buckets[1])
	for _, e := range w.events {
		fmt.Fprintln(&text, e.at.Format(time.TimeOnly), e.who, e.what)
	}
	return text.String()
}

func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = w.now.Format(time.TimeOnly) + ": " + fmt.Sprintf(format, args...)
	}
}

// rivals reports whether only one of the two may be an owner.
func rivals(a, b *cluster) bool { return a != b && (a.site == b.site || !a.Standby && !b.Standby) }

// sees reports whether the store shows c that other is a live owner.
func (w *world) sees(c, other *cluster) bool {
	return other.owns() && other.writing > 0 && w.bucketOf(c) != nil && w.bucketOf(c) == w.bucketOf(other)
}

func (w *world) rightful(c *cluster) bool {
	return w.holders[c.site] == c && (c.Standby || c.Lineage.Has(w.takeover.ID))
}

// tookOver checks a new claim.
func (w *world) tookOver(c *cluster, how string, force bool) {
	w.note(c, map[bool]string{true: "forced "}[force]+how)
	other := w.holders[c.site]
	withinSite := how == "restore" || how == "take-over" || how == "first write"
	if !withinSite {
		other = w.holders[1-c.site]
	}
	visible := w.sees(c, other) || other.owns() && (w.linked(c, other) || w.linked(other, c))
	if !force && how != "promote" && rivals(c, other) && w.rightful(other) && visible {
		w.fail("%s displaces the live %s by a %s without --force", c.name, other.name, how)
	}
	if withinSite {
		w.holders[c.site] = c
	} else if g := c.Lineage.Current(); g.Began.After(w.takeover.Began) { // only the sites' clocks can order two at once
		w.takeover = g
	}
}

func (w *world) fenced(c *cluster) {
	w.note(c, "fenced")
	if c.owns() && w.rightful(c) {
		w.fail("the live %s is displaced", c.name)
	}
}

// writes checks a change of the store.
func (w *world) writes(c *cluster) {
	if !c.wrote {
		w.tookOver(c, "first write", false)
	}
	if w.holders[c.site] != c {
		w.fail("%s writes beside %s", c.name, w.holders[c.site].name)
	}
}

// check runs after each tick.
func (w *world) check() {
	var together map[[2]*cluster]int
	for i, a := range w.clusters {
		if a.writing++; !a.owns() || !a.wrote || w.bucketOf(a) == nil {
			a.writing = 0
		}
		for _, b := range w.clusters[:i] {
			oneStore := w.bucketOf(a) != nil && w.bucketOf(a) == w.bucketOf(b)
			if !a.owns() || !b.owns() || !rivals(a, b) || !oneStore && !w.linked(a, b) && !w.linked(b, a) {
				continue
			}
			if together == nil {
				together = map[[2]*cluster]int{}
			}
			pair := [2]*cluster{a, b}
			if together[pair] = w.together[pair] + 1; together[pair] > noticeTicks {
				w.fail("%s and %s are both owners", a.name, b.name)
			}
		}
	}
	w.together = together
}
