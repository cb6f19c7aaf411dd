package kerberos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// rejectionPauses follow the first, second and third rejection of a key: it may still reach a
// replica, or be set back. The fourth is final, since by default MIT's KDC never forgets a
// failure. So a process causes two failures in an hour, and fewer than the usual five in all.
var rejectionPauses = []time.Duration{5 * time.Minute, time.Hour, 12 * time.Hour}

// undecryptablePause follows a wrong key without preauthentication, which the KDC cannot count.
const undecryptablePause = time.Minute

// accounts maps an accountID to its *account. It is global so that it outlives every sink,
// source and link. It grows by one entry for each change of a key.
var accounts sync.Map

// accountID is the same for all users of a key, however they spell the principal and wherever
// their keytab is. Who lacks the key cannot use the others' ticket.
type accountID struct {
	conf      string
	principal Principal
	version   uint32            // the newest; a password that is set back gives the same keys a new one
	keys      [sha256.Size]byte // of that version
}

// account is the one login of a process with a principal's keys.
type account struct {
	tgt   ticketHolder
	guard lockoutGuard // used only by tgt's fetch
}

func accountOf(conf krb5Conf, p Principal, keys []longTermKey) *account {
	var values [][]byte
	for _, key := range newestVersion(keys) {
		values = append(values, key.KeyValue)
	}
	slices.SortFunc(values, slices.Compare)
	a, _ := accounts.LoadOrStore(accountID{conf.source, p, keys[0].version, sha256.Sum256(slices.Concat(values...))}, new(account))
	return a.(*account)
}

func (a *account) login(ctx context.Context, k kdc, p Principal, keys []longTermKey) (*ticket, error) {
	return a.tgt.get(ctx, k.now, func(ctx context.Context, _ *ticket) (*ticket, error) {
		if err := a.guard.check(k.now()); err != nil {
			return nil, err
		}
		t, err := k.login(ctx, p, keys)
		return t, a.guard.record(err, k.now())
	})
}

// lockoutGuard keeps wrong keys away from the KDC.
type lockoutGuard struct {
	rejections int // since the last login
	retryAt    time.Time
	err        error
}

// check returns nil if the keys may be tried.
func (g *lockoutGuard) check(now time.Time) error {
	if g.rejections > len(rejectionPauses) || now.Before(g.retryAt) {
		return g.err
	}
	return nil
}

// record notes the result of a login, and returns the error to report.
func (g *lockoutGuard) record(err error, now time.Time) error {
	switch {
	case err == nil:
		*g = lockoutGuard{}
	case errors.Is(err, errKeyRejected):
		g.reject(err, now)
		return g.err
	case errors.Is(err, errWrongKey):
		g.err, g.retryAt = err, now.Add(undecryptablePause)
	}
	return err
}

func (g *lockoutGuard) reject(err error, now time.Time) {
	g.rejections++
	if errors.Is(err, errRejectedTwice) {
		g.rejections++
	}
	until := "it restarts"
	if g.rejections <= len(rejectionPauses) {
		g.retryAt = now.Add(rejectionPauses[g.rejections-1])
		until = g.retryAt.UTC().Format(time.RFC3339)
	}
	g.err = fmt.Errorf("%w; to avoid a lockout, this process does not try the key again until %s", err, until)
}
