package sasl

import (
	"crypto/sha3"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/security/scram"
)

// decoys makes up verifiers for unknown users. SCRAM shows the salt and the iterations
// to anybody who names a user, so a decoy must be the same on every node and after a
// restart, and look like the verifiers that the cluster has.
type decoys struct {
	mu     sync.Mutex
	of     *controller.Image
	shapes map[string]map[shape]int // by mechanism: how many users have each
}

// shape is what verifiers have in common that were made by one tool.
type shape struct {
	iterations int32
	saltLen    int // or javaSalt
}

// javaSalt is the salt of Kafka's Java tools: 130 random bits, written in base 36.
const javaSalt = -1

func shapeOf(c scram.Credential) shape {
	if n := len(c.Salt); n >= 20 && n <= 26 && strings.Trim(string(c.Salt), "0123456789abcdefghijklmnopqrstuvwxyz") == "" {
		return shape{c.Iterations, javaSalt}
	}
	return shape{c.Iterations, len(c.Salt)}
}

// make returns the decoy for name. No password matches it.
func (d *decoys) make(image *controller.Image, key []byte, kind scram.Mechanism, name string) scram.Credential {
	seed := scram.SHA256.MAC(key, kind.Name+"\x00"+name)
	s := pick(d.census(image)[kind.Name], scram.SHA256.MAC(key, "shape\x00"+name)) // one tool makes both verifiers of a user
	decoy := scram.Credential{Iterations: s.iterations, StoredKey: make([]byte, kind.Size)}
	if s.saltLen == javaSalt {
		bits := new(big.Int).SetBytes(sha3.SumSHAKE256(seed, 17))
		decoy.Salt = []byte(bits.Rsh(bits, 17*8-130).Text(36))
	} else {
		decoy.Salt = sha3.SumSHAKE256(seed, s.saltLen)
	}
	return decoy
}

// pick chooses a shape in proportion to its users, by weighted rendezvous hashing: few
// names get another one when users come and go.
func pick(shapes map[shape]int, seed []byte) shape {
	best, most := shape{scram.MinIterations, scram.SaltBytes}, 0.0
	for s, users := range shapes {
		bits := binary.BigEndian.Uint64(scram.SHA256.MAC(seed, fmt.Sprint(s.iterations, s.saltLen)))
		uniform := (float64(bits>>12) + 0.5) / (1 << 52)
		if score := -float64(users) / math.Log(uniform); score > most {
			best, most = s, score
		}
	}
	return best
}

func (d *decoys) census(image *controller.Image) map[string]map[shape]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.of == nil || !d.of.Users().Same(image.Users()) {
		d.shapes = map[string]map[shape]int{}
		names := image.Users().Names()
		for _, kind := range scram.Mechanisms {
			d.shapes[kind.Name] = map[shape]int{}
			for _, name := range names {
				if c, ok := image.Users().Credential(name, kind.Name); ok {
					d.shapes[kind.Name][shapeOf(c)]++
				}
			}
		}
	}
	d.of = image
	return d.shapes
}
