package kerberos

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// ticket is a ticket with its session key. Only revoked changes once it is made.
type ticket struct {
	client, server         Principal
	wire                   messages.Ticket
	key                    types.EncryptionKey
	start, end, renewUntil time.Time
	authTime               time.Time // of the login; a renewal keeps it
	flags                  [4]byte
	revoked                atomic.Bool // the KDC no longer accepts it
}

// refreshAt is when 80 % of the lifetime has passed, as in Hadoop and Kafka.
func (t *ticket) refreshAt() time.Time { return t.end.Add(-t.end.Sub(t.start) / 5) }

// fresh and valid are false for nil.
func (t *ticket) fresh(now time.Time) bool { return t.valid(now) && now.Before(t.refreshAt()) }
func (t *ticket) valid(now time.Time) bool { return t != nil && now.Before(t.end) && !t.revoked.Load() }

// nextRefresh is when to ask the KDC again, if t is the best that it had to give by now.
func (t *ticket) nextRefresh(now time.Time) time.Time {
	if t.fresh(now) {
		return t.refreshAt()
	}
	return now.Add(min(refreshRetry, t.end.Sub(now)/2))
}

// extends reports whether t comes from the same login as old, and lasts longer.
func (t *ticket) extends(old *ticket) bool {
	return t.client == old.client && t.authTime.Equal(old.authTime) && t.end.After(old.end)
}

func (t *ticket) hasFlag(bit int) bool { return t.flags[bit/8]&(0x80>>(bit%8)) != 0 }

func (t *ticket) renewable() bool { return t.renewUntil.After(t.end) }

// check refuses what gokrb5 would panic on.
func (t *ticket) check() error {
	if len(t.wire.SName.NameString) == 0 {
		return errors.New("the ticket names no service")
	}
	_, err := crypto.GetEtype(t.key.KeyType)
	return err
}

// authenticator proves the possession of the session key at a moment.
func (t *ticket) authenticator(now time.Time) (types.Authenticator, error) {
	auth, err := types.NewAuthenticator(t.client.Realm, t.client.wire())
	auth.CTime, auth.Cusec = now.UTC().Truncate(time.Second), now.Nanosecond()/1000
	return auth, err
}

// decrypt checks the length first, because gokrb5 panics on a short ciphertext.
func decrypt(key types.EncryptionKey, usage uint32, ciphertext []byte) ([]byte, error) {
	etype, err := crypto.GetEtype(key.KeyType)
	if err != nil {
		return nil, err
	}
	if len(ciphertext) < etype.GetConfounderByteSize()+etype.GetHMACBitLength()/8 {
		return nil, errors.New("the ciphertext is too short")
	}
	return etype.DecryptMessage(key.KeyValue, ciphertext, usage)
}
