package sasl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/security/scram"
)

// userStore is the metadata of a running broker.
type userStore struct {
	t testing.TB
	controller.Ref
}

func startUserStore(t testing.TB) userStore {
	return userStore{t, brokertest.Start(t).Catalog.Controller()}
}

func (s userStore) alter(users ...controller.UserAlteration) {
	s.t.Helper()
	results, err := s.AlterUsers(s.t.Context(), controller.AlterUsers{Users: users, DecoyKey: "key"})
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s userStore) setPassword(name, password, salt string, kind scram.Mechanism) {
	s.t.Helper()
	c, err := kind.VerifierOf(password, []byte(salt), scram.MinIterations)
	if err != nil {
		s.t.Fatal(err)
	}
	s.alter(controller.UserAlteration{Name: name, Set: map[string]scram.Credential{kind.Name: c}})
}

func TestAPasswordHoldsUntilItIsChangedOrDeleted(t *testing.T) {
	store := startUserStore(t)
	users := NewUsers(store.Image)
	check := func(name, password string, want error) {
		t.Helper()
		if err := users.Check(t.Context(), name, password); !errors.Is(err, want) {
			t.Errorf("%s with %q: %v, want %v", name, password, err, want)
		}
	}
	store.setPassword("alice", "old", "salt", scram.Mechanisms[0])
	store.setPassword("bob", "bobs", "salt", scram.Mechanisms[1])
	check("alice", "old", nil)
	check("bob", "bobs", nil)
	check("bob", "old", errWrongPassword)
	check("carol", "old", errUnknownUser)

	users.hashes.slots = make(chan struct{}) // no slot will ever be free
	check("alice", "old", nil)
	users.hashes = newHashLimiter(1)

	store.setPassword("alice", "new", "salt", scram.Mechanisms[0])
	check("alice", "old", errWrongPassword)
	check("alice", "new", nil)
	store.alter(controller.UserAlteration{Name: "alice", Delete: []string{scram.Mechanisms[0].Name}})
	check("alice", "new", errUnknownUser)

	users = NewUsers(func() *controller.Image { return nil })
	check("bob", "bobs", ErrNoMetadata)
}

func TestDecoysAreStableSecretAndLookLikeTheClustersUsers(t *testing.T) {
	store := startUserStore(t)
	add := func(name, salt string, iterations int32) controller.UserAlteration {
		c := scram.Credential{Salt: []byte(salt), Iterations: iterations}
		return controller.UserAlteration{Name: name, Set: map[string]scram.Credential{scram.Mechanisms[0].Name: c, scram.Mechanisms[1].Name: c}}
	}
	const java = "1fj3k2l0z9x8c7v6b5n4m3q2w1"
	store.alter(add("a", java, 8192), add("b", java, 8192), add("c", java, 8192), add("d", "SIXTEEN BYTES...", 5000))
	users, restarted := NewUsers(store.Image), NewUsers(store.Image)
	decoy := func(u *Users, kind scram.Mechanism, name string) scram.Credential {
		c, known, err := u.verifier(kind, name)
		if known || err != nil {
			t.Fatal(known, err)
		}
		return c
	}
	javaForm, likeJava, salts := regexp.MustCompile(`^(1[0-9a-z]{25}|[1-9a-z][0-9a-z]{19,24})$`), 0, map[string]bool{}
	for i := range 400 {
		name := fmt.Sprint("user", i)
		c, other := decoy(users, scram.Mechanisms[0], name), decoy(users, scram.Mechanisms[1], name)
		switch {
		case c.Iterations == 8192 && javaForm.Match(c.Salt):
			likeJava++
		case c.Iterations != 5000 || len(c.Salt) != 16:
			t.Fatalf("%s has %d iterations and the salt %q, like no user", name, c.Iterations, c.Salt)
		}
		if again := decoy(restarted, scram.Mechanisms[0], name); !bytes.Equal(again.Salt, c.Salt) || again.Iterations != c.Iterations || other.Iterations != c.Iterations {
			t.Fatalf("%s: %v, after a restart %v, and for SHA-512 %v", name, c, again, other)
		}
		if guess := users.decoys.make(store.Image(), []byte("another key"), scram.Mechanisms[0], name); bytes.Equal(guess.Salt, c.Salt) {
			t.Fatalf("%s: the salt does not depend on the cluster's key", name)
		}
		salts[string(c.Salt)], salts[string(other.Salt)] = true, true
	}
	if likeJava < 240 || likeJava > 360 || len(salts) != 800 { // 7 standard deviations
		t.Errorf("%d of 400 decoys look like three of four users; %d of 800 salts differ", likeJava, len(salts))
	}
	store.alter(add("a", "12", 4444), add("b", "12", 4444), add("c", "12", 4444), add("d", "12", 4444))
	if c := decoy(users, scram.Mechanisms[0], "x"); c.Iterations != 4444 || len(c.Salt) != 2 {
		t.Errorf("after all users changed, a decoy is %v", c)
	}
}

func TestGuessingGetsAQuarterOfTheCPUsAndHostsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cpus, cost, span = 2, 10 * time.Millisecond, 4 * time.Second
		limiter := newHashLimiter(cpus)
		ctx, cancel := context.WithTimeout(t.Context(), span)
		defer cancel()
		var guesses atomic.Int64
		var guessers sync.WaitGroup
		for range 500 {
			guessers.Go(func() {
				_ = limiter.run(WithHost(ctx, "10.0.0.1"), func() error {
					guesses.Add(1)
					<-time.After(cost)
					return errWrongPassword
				})
			})
		}
		<-time.After(time.Second + time.Millisecond)
		began := time.Now()
		if err := limiter.run(WithHost(ctx, "10.0.0.2"), func() error { return nil }); err != nil || time.Since(began) > (restFactor+1)*cost {
			t.Errorf("another host waited %v: %v", time.Since(began), err)
		}
		guessers.Wait()
		if used := time.Duration(guesses.Load()) * cost; used > cpus*(span/4+cost) || used < span/4 || len(limiter.hosts) != 0 {
			t.Errorf("guessing took %v of %d CPUs in %v; %d hosts are left", used, cpus, span, len(limiter.hosts))
		}
		<-time.After(time.Second) // the slots' rest
	})
}

func TestPlainLogins(t *testing.T) {
	store := startUserStore(t)
	store.setPassword("stored", "pw", "salt", scram.Mechanisms[0])
	node := Node{Users: NewUsers(store.Image)}
	build := func(listener string) Mechanism {
		l, err := node.Listener(propsOf(listener, "sasl.enabled.mechanisms", "PLAIN",
			"listener.name.in.plain.sasl.jaas.config", `PlainLoginModule required username="broker" password="pw" user_alice="a b" user_empty="";`))
		if err != nil {
			t.Fatal(err)
		}
		return l.Offers[0]
	}
	in, out := build("IN"), build("OUT")
	for message, ok := range map[string]bool{
		"\x00alice\x00a b": true, "alice\x00alice\x00a b": true, "\x00stored\x00pw": true,
		"admin\x00alice\x00a b": false, "\x00alice\x00a": false, "\x00alice\x00a b\x00": false, "alice\x00a b": false,
		"\x00broker\x00pw": false, "\x00empty\x00": false, "\x00\x00pw": false, "": false,
	} {
		e := in.Start()
		_, done, err := e.Step(t.Context(), []byte(message))
		if done != ok || (err == nil) != ok || ok && !slices.Contains([]string{"alice", "stored"}, e.Identity().Principal.Name()) {
			t.Errorf("%q: done %v as %q, %v", message, done, e.Identity().Principal, err)
		}
	}
	if _, _, err := out.Start().Step(t.Context(), []byte("\x00alice\x00a b")); !errors.Is(err, errUnknownUser) {
		t.Errorf("a user of another listener: %v", err)
	}
	if err := node.Users.Check(t.Context(), "alice", "a b"); err != nil {
		t.Errorf("the admin API's check of a JAAS user: %v", err)
	}
}

func BenchmarkPasswordCheck(b *testing.B) {
	store := startUserStore(b)
	for _, kind := range scram.Mechanisms {
		store.setPassword("alice", "pw", "salt", kind)
	}
	users := NewUsers(store.Image)
	users.hashes = newHashLimiter(100)
	for _, c := range [][2]string{{"alice", "pw"}, {"alice", "wrong"}, {"nobody", "wrong"}} {
		b.Run(c[0]+"/"+c[1], func(b *testing.B) {
			for b.Loop() {
				_ = users.Check(b.Context(), c[0], c[1])
			}
		})
	}
}
