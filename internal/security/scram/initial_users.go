package scram

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// Limits of a file of initial users.
const (
	maxInitialBytes = 1 << 20
	maxNameBytes    = 255
)

// initialLine is a user's name and a verifier in the form of RFC 5803.
var initialLine = regexp.MustCompile(`^(.*\S)\s+(SCRAM-[A-Z0-9-]+)\$([0-9]+):([^\s$:]+)\$([^\s$:]+):([^\s$:]+)$`)

const initialForm = "NAME MECHANISM$ITERATIONS:SALT$STORED_KEY:SERVER_KEY"

// StoredUser is a user as the file has it.
type StoredUser struct {
	Name        string
	Credentials map[string]Credential // by mechanism
}

// ReadInitialUsers reads a file that AddInitialUser wrote. Its errors quote no line.
func ReadInitialUsers(path string) ([]StoredUser, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	users, _, err := readInitial(f)
	if err == nil && len(users) == 0 {
		err = fmt.Errorf("%s has no users; add one: sluice user create NAME --initial-users %[1]s", path)
	}
	return users, err
}

func readInitial(f *os.File) (users []StoredUser, text string, err error) {
	b, err := bounded.ReadAll(f, f.Name(), maxInitialBytes)
	if err != nil {
		return nil, "", err
	}
	users, err = ParseInitialUsers(f.Name(), string(b))
	return users, string(b), err
}

// ParseInitialUsers reads the text of a file, whose path only the errors name.
func ParseInitialUsers(path, text string) (users []StoredUser, err error) {
	byName := map[string]map[string]Credential{}
	for i, line := range strings.Split(string(textfile.Clean([]byte(text))), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		name, kind, verifier, err := parseInitialLine(line)
		if _, twice := byName[name][kind.Name]; twice {
			err = fmt.Errorf("a second %s verifier of the same user", kind.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		if byName[name] == nil {
			byName[name] = map[string]Credential{}
			users = append(users, StoredUser{Name: name, Credentials: byName[name]})
		}
		byName[name][kind.Name] = verifier
	}
	return users, nil
}

func parseInitialLine(line string) (name string, kind Mechanism, c Credential, err error) {
	malformed := errors.New("want " + initialForm + ", as sluice user create --initial-users writes it")
	match := initialLine.FindStringSubmatch(line)
	if match == nil {
		return "", kind, c, malformed
	}
	kind, known := Find(match[2])
	iterations, _ := strconv.ParseInt(match[3], 10, 32) // too large a number becomes the largest
	c.Iterations = int32(iterations)
	for i, field := range []*[]byte{&c.Salt, &c.StoredKey, &c.ServerKey} {
		if *field, err = base64.StdEncoding.DecodeString(match[4+i]); err != nil {
			return "", kind, c, malformed
		}
	}
	if !known || len(c.Salt) > MaxSaltBytes || len(c.StoredKey) != kind.Size || len(c.ServerKey) != kind.Size {
		return "", kind, c, malformed
	}
	return match[1], kind, c, checkInitial(match[1], c.Iterations)
}

func checkInitial(name string, iterations int32) error {
	switch {
	case name == "" || len(name) > maxNameBytes || !utf8.ValidString(name) || strings.Contains(name, "\x00"):
		return fmt.Errorf("a user name must be UTF-8 of 1 to %d bytes", maxNameBytes)
	case name[0] == '#' || name != strings.TrimSpace(name) || strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("the name of an initial user cannot start with #, start or end with a space, or hold a control character")
	case iterations < MinIterations || iterations > MaxIterations:
		return fmt.Errorf("iterations must be %d to %d", MinIterations, MaxIterations)
	}
	return nil
}

// InitialUser is a user for the file of the setting initial-users.
type InitialUser struct {
	Name, Password string
	Mechanisms     []string // nil: SCRAM-SHA-256 and SCRAM-SHA-512
	Iterations     int32    // 0: 4096
	// SaltSeed, if set, decides the salts, so that each node of a cluster can write the same file.
	SaltSeed string
}

// AddInitialUser appends a user's verifiers, not its password, to the file at path.
// It creates the file with mode 0600, and refuses a name that the file has.
func AddInitialUser(path string, u InitialUser) (err error) {
	lines, err := u.lines()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	users, text, err := readInitial(f)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(users, func(known StoredUser) bool { return known.Name == u.Name }):
		return fmt.Errorf("%s has the user %q already; remove its lines first", path, u.Name)
	case text == "":
		lines = "# Users that a cluster takes in once: " + initialForm + "\n" + lines
	case !strings.HasSuffix(text, "\n"):
		lines = "\n" + lines
	}
	if _, err := f.WriteString(lines); err != nil {
		return err
	}
	return f.Sync()
}

// lines has one line for each of the user's mechanisms.
func (u InitialUser) lines() (lines string, err error) {
	for _, name := range u.Mechanisms {
		if _, ok := Find(name); !ok {
			return "", fmt.Errorf("%q is not SCRAM-SHA-256 or SCRAM-SHA-512", name)
		}
	}
	iterations, seed := cmp.Or(u.Iterations, MinIterations), cmp.Or(u.SaltSeed, rand.Text())
	if err := checkInitial(u.Name, iterations); err != nil {
		return "", err
	}
	if u.Password == "" {
		return "", errors.New("the password is empty")
	}
	encode := base64.StdEncoding.EncodeToString
	for _, kind := range Mechanisms {
		if len(u.Mechanisms) > 0 && !slices.Contains(u.Mechanisms, kind.Name) {
			continue
		}
		sum := sha256.Sum256([]byte(seed + "\n" + kind.Name + "\n" + u.Name))
		salt := sum[:SaltBytes]
		c, err := kind.VerifierOf(u.Password, salt, iterations)
		if err != nil {
			return "", err
		}
		lines += fmt.Sprintf("%s %s$%d:%s$%s:%s\n", u.Name, kind.Name, iterations, encode(salt), encode(c.StoredKey), encode(c.ServerKey))
	}
	return lines, nil
}
