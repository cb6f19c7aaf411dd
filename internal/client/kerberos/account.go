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

const (
	// maxRejections is how often a process presents keys that the KDC rejects. No backoff would
	// do instead: by default MIT's KDC never forgets a failure, and policies allow as few as three.
	maxRejections = 2
	// rejectionPause lets a new key reach all KDCs before the second try.
	rejectionPause = 5 * time.Minute
	// undecryptablePause follows a wrong key without preauthentication, which the KDC cannot count.
	undecryptablePause = time.Minute
)

// accounts maps an accountID to its *account. It is global so that it outlives every sink,
// source and link. It grows by one entry for each change of a key.
var accounts sync.Map

// accountID is the same for all users of a key, however they spell the principal and wherever
// their keytab is. Who lacks the key cannot use the others' ticket.
type accountID struct {
	conf      string
	principal Principal
	keys      [sha256.Size]byte // of the newest version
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
	a, _ := accounts.LoadOrStore(accountID{conf.source, p, sha256.Sum256(slices.Concat(values...))}, new(account))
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
	if g.rejections >= maxRejections || now.Before(g.retryAt) {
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
		g.rejections++
		if errors.Is(err, errRejectedTwice) {
			g.rejections++
		}
		if g.rejections >= maxRejections {
			err = fmt.Errorf("%w; to avoid a lockout, this key is not tried again until sluice restarts", err)
		}
		g.err, g.retryAt = err, now.Add(rejectionPause)
	case errors.Is(err, errWrongKey):
		g.err, g.retryAt = err, now.Add(undecryptablePause)
	}
	return err
}
