package membudget

import "time"

// Meter accounts for state that is too costly to measure at every change. What is admitted
// is charged at its estimate, and measuring from time to time corrects that. A Meter belongs
// to one goroutine.
type Meter struct {
	pool    *Pool
	lease   Lease
	measure func() int64
	remind  func()

	measured, charged int64
	measuredAt        time.Time
	reminder          *time.Timer // nil: nothing has changed since
}

const (
	measureAfter = 5 * time.Second
	// measurePause is the least time between two measurements that only refusals ask for.
	measurePause = 200 * time.Millisecond
	// chargedSlack and a quarter of the state may be charged before it is measured again.
	chargedSlack = 64 << 10
)

// NewMeter returns a meter on pool, which may be nil. remind is called from another goroutine
// some seconds after a change; the owner then calls Measure.
func NewMeter(pool *Pool, measure func() int64, remind func()) *Meter {
	return &Meter{pool: pool, lease: pool.Lease(), measure: measure, remind: remind}
}

// Admit charges n bytes if the pool then stays within a share of its size.
func (m *Meter) Admit(n int64, share float64) bool {
	stale := m.charged > 0 || m.reminder != nil && time.Since(m.measuredAt) >= measurePause
	if m.charged > m.measured/4+chargedSlack || stale && m.pool.Room(share) < n {
		m.Measure()
	}
	if m.pool.Room(share) < n {
		return false
	}
	m.Charge(n)
	return true
}

// Charge accounts for n more bytes, whether or not they fit.
func (m *Meter) Charge(n int64) {
	if m.pool != nil {
		m.charged += n
		m.lease.Resize(m.measured + m.charged)
		m.Changed()
	}
}

// Changed notes that the state may have another size.
func (m *Meter) Changed() {
	if m.reminder == nil && m.pool != nil {
		m.reminder = time.AfterFunc(measureAfter, m.remind)
	}
}

// Measure accounts for what the state takes now.
func (m *Meter) Measure() {
	if m.pool != nil {
		m.reset(m.measure())
	}
}

// Release gives everything back. The meter can be used again.
func (m *Meter) Release() { m.reset(0) }

func (m *Meter) reset(bytes int64) {
	if m.reminder != nil {
		m.reminder.Stop()
	}
	m.measured, m.charged, m.measuredAt, m.reminder = bytes, 0, time.Now(), nil
	m.lease.Resize(bytes)
}
