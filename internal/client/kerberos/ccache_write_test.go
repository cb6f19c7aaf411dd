package kerberos

import (
	"os"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// cacheWith encodes a cache of alice with a ticket-granting ticket, and an entry after it.
func cacheWith(version byte, tgt *ticket) string {
	name := func(p Principal) []byte {
		parts := p.wire().NameString
		b := append([]byte{0, 0, 0, 1, 0, 0, 0, byte(len(parts))}, framed([]byte(p.Realm))...)
		for _, part := range parts {
			b = append(b, framed([]byte(part))...)
		}
		return b
	}
	entry := func(server Principal, t *ticket) string {
		return string(must(cacheEntry{version: uint32(version), names: append(name(alice), name(server)...), restrictions: make([]byte, 8)}.encode(t)))
	}
	head := map[byte]string{3: "\x05\x03", 4: "\x05\x04\x00\x00"}[version]
	return head + string(name(alice)) + entry(tgsOf("R", "R"), tgt) + entry(kafkaService, cachedTicket(1, 2))
}

// cachedTicket is the larger the later it ends.
func cachedTicket(authTime, end int64) *ticket {
	wire := messages.Ticket{SName: alice.wire(), EncPart: types.EncryptedData{Cipher: make([]byte, end)}}
	return &ticket{client: alice, key: aesKey(1), wire: wire, authTime: time.Unix(authTime, 0), end: time.Unix(end, 0)}
}

func TestARenewalReplacesOnlyItsPredecessorInTheCache(t *testing.T) {
	renewed, path := cachedTicket(10, 30), t.TempDir()+"/cache"
	if err := storeRenewal(path, renewed); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path); err == nil {
		t.Error("a destroyed cache is back")
	}
	for what, c := range map[string]struct{ before, after string }{
		"version 3":       {cacheWith(3, cachedTicket(10, 20)), cacheWith(3, renewed)},
		"version 4":       {cacheWith(4, cachedTicket(10, 20)), cacheWith(4, renewed)},
		"a new kinit":     {cacheWith(4, cachedTicket(15, 25)), cacheWith(4, cachedTicket(15, 25))},
		"a later renewal": {cacheWith(4, cachedTicket(10, 40)), cacheWith(4, cachedTicket(10, 40))},
		"half written":    {"\x05\x04", "\x05\x04"},
	} {
		err := storeRenewal(write(t, path, c.before), renewed)
		if got := string(must(os.ReadFile(path))); err != nil || got != c.after {
			t.Errorf("%s: %v; the cache is %q, want %q", what, err, got, c.after)
		}
	}
}
