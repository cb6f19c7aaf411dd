package delegation

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/security/keyfile"
)

const (
	// The size of a key file. Whoever has a token can test guesses of the key offline.
	minKeyBytes, maxKeyBytes = 16, 4096
	// maxPeriodMs, about 35 years, keeps nanoseconds from overflowing here and in clients.
	maxPeriodMs = 1 << 40
	// minSweepInterval bounds the CPU that sweeps cost.
	minSweepInterval = time.Second
)

// keySetting names the key in messages.
const keySetting = "--delegation-token-key-file or delegation.token.secret.key"

// Config is a node's settings for tokens. Without a key, as in the zero value, they are disabled.
type Config struct {
	key                                     []byte
	renewPeriod, maxLifetime, sweepInterval time.Duration
}

// ReadConfig reads the broker configs. The key in keyFile, unless that is "", replaces theirs.
func ReadConfig(configs map[string]string, keyFile string) (c Config, err error) {
	c = Config{
		key:           []byte(strings.TrimSpace(cmp.Or(configs["delegation.token.secret.key"], configs["delegation.token.master.key"]))),
		renewPeriod:   configured(configs["delegation.token.expiry.time.ms"], period.DelegationTokenExpiry),
		maxLifetime:   configured(configs["delegation.token.max.lifetime.ms"], period.DelegationTokenLifetime),
		sweepInterval: max(configured(configs["delegation.token.expiry.check.interval.ms"], period.DelegationTokenSweep), minSweepInterval),
	}
	if keyFile != "" {
		if c.key, err = readKey(keyFile); err != nil {
			return Config{}, fmt.Errorf("delegation-token-key-file: %w", err)
		}
	}
	return c, nil
}

// configured reads the config of a period, whose value the table of configs has checked.
func configured(value string, p *period.Period) time.Duration {
	ms, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if err != nil || ms < 1 {
		return p.Duration()
	}
	return p.Of(time.Duration(min(ms, maxPeriodMs)) * time.Millisecond)
}

func readKey(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	unfit := fmt.Errorf("%s must be a file of %d to %d bytes, such as the output of openssl rand -base64 32", path, minKeyBytes, maxKeyBytes)
	if !info.Mode().IsRegular() || info.Size() > maxKeyBytes {
		return nil, unfit
	}
	if err := keyfile.CheckPrivate(path, info); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	key := bytes.TrimSpace(text)
	if len(key) < minKeyBytes {
		return nil, unfit
	}
	return key, nil
}

func (c Config) hmac(id string) []byte {
	mac := hmac.New(sha512.New, c.key)
	_, _ = mac.Write([]byte(id))
	return mac.Sum(nil)
}

// issued reports whether t was issued with this key.
func (c Config) issued(t Token) bool { return hmac.Equal(t.Digest, digestOf(c.hmac(t.ID))) }

func digestOf(mac []byte) []byte {
	sum := sha256.Sum256(mac)
	return sum[:]
}
