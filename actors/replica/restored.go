package replica

import "slices"

// acceptedByRestore is the value of acceptedKey in a log that was restored from a backup.
const acceptedByRestore = 2

// learnerTicks is how long restored voters wait to hear from the learners.
const learnerTicks = 100

// learnerObjects reports whether restored voters must not elect best, because a learner that
// was not restored has a longer log, or may yet say so. Their leader would make the learner
// discard it; in the metadata log that deletes every topic created since the backups.
func (m *Member) learnerObjects(best hello) bool {
	g := &m.greeting
	if !g.restored || len(m.givenUp) > 0 {
		return false
	}
	return slices.ContainsFunc(m.members().GetLearners(), func(id uint64) bool {
		h, heard := g.heard[id]
		if !heard {
			return id != m.conf.ID && g.ticks < learnerTicks
		}
		ahead := !h.unclean && (h.logTerm > best.logTerm || h.logTerm == best.logTerm && h.last > best.last)
		if ahead && !g.objected {
			g.objected = true
			m.conf.Logger.Error("no leader is elected: every voter was restored from a backup, and another node has newer data. "+
				"Keep that with sluice cluster recover on the other node, or discard it by restoring that node too",
				"log", m.conf.Log.Name(), "node", id)
		}
		return ahead
	})
}
