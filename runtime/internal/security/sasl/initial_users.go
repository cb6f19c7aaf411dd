package sasl

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/actors/controller"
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

// ReadInitialUsers reads a file that AddInitialUser wrote. Its errors quote no line.
func ReadInitialUsers(path string) ([]controller.UserAlteration, error) {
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

func readInitial(f *os.File) (users []controller.UserAlteration, text string, err error) {
	b, err := bounded.ReadAll(f, f.Name(), maxInitialBytes)
	if err != nil {
		return nil, "", err
	}
	users, err = parseInitial(f.Name(), string(b))
	return users, string(b), err
}

func parseInitial(path, text string) (users []controller.UserAlteration, err error) {
	byName := map[string]map[string]controller.Credential{}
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
			byName[name] = map[string]controller.Credential{}
			users = append(users, controller.UserAlteration{Name: name, Set: byName[name]})
		}
		byName[name][kind.Name] = verifier
	}
	return users, nil
}

func parseInitialLine(line string) (name string, kind SCRAM, c controller.Credential, err error) {
	malformed := errors.New("want " + initialForm + ", as sluice user create --initial-users writes it")
	match := initialLine.FindStringSubmatch(line)
	if match == nil {
		return "", kind, c, malformed
	}
	kind, known := FindSCRAM(match[2])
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
	case name == "" || len(name) > maxNameBytes || !validText(name):
		return fmt.Errorf("a user name must be UTF-8 of 1 to %d bytes", maxNameBytes)
	case name[0] == '#' || name != strings.TrimSpace(name) || strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("the name of an initial user cannot start with #, start or end with a space, or hold a control character")
	case iterations < MinIterations || iterations > MaxIterations:
		return fmt.Errorf("iterations must be %d to %d", MinIterations, MaxIterations)
	}
	return nil
}

// WithPasswords adds the users in passwords that users lacks. It salts a password as the stored
// verifier of that user is salted, so that the two can be compared.
func WithPasswords(users []controller.UserAlteration, passwords map[string]string, stored *controller.Image) ([]controller.UserAlteration, error) {
	for _, name := range slices.Sorted(maps.Keys(passwords)) {
		if slices.ContainsFunc(users, func(u controller.UserAlteration) bool { return u.Name == name }) {
			continue
		}
		user := controller.UserAlteration{Name: name, Set: map[string]controller.Credential{}}
		for _, kind := range SCRAMs {
			like, ok := stored.Users().Credential(name, kind.Name)
			if !ok {
				like.Salt, like.Iterations = []byte(rand.Text()), MinIterations
			}
			var err error
			if user.Set[kind.Name], err = kind.verifierOf(passwords[name], like.Salt, like.Iterations); err != nil {
				return nil, err
			}
		}
		users = append(users, user)
	}
	return users, nil
}

// AddInitialUser appends a user's verifiers to a file, which it creates with mode 0600.
// Without a seed the salts are random.
func AddInitialUser(path, name, password string, kinds []SCRAM, iterations int32, saltSeed string) (err error) {
	if err := checkInitial(name, iterations); err != nil {
		return err
	}
	if password == "" {
		return errors.New("the password is empty")
	}
	lines, err := initialLines(name, password, kinds, iterations, cmp.Or(saltSeed, rand.Text()))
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
	case slices.ContainsFunc(users, func(u controller.UserAlteration) bool { return u.Name == name }):
		return fmt.Errorf("%s has the user %q already; remove its lines first", path, name)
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

func initialLines(name, password string, kinds []SCRAM, iterations int32, saltSeed string) (lines string, err error) {
	encode := base64.StdEncoding.EncodeToString
	for _, kind := range kinds {
		sum := sha256.Sum256([]byte(saltSeed + "\n" + kind.Name + "\n" + name))
		salt := sum[:saltBytes]
		c, err := kind.verifierOf(password, salt, iterations)
		if err != nil {
			return "", err
		}
		lines += fmt.Sprintf("%s %s$%d:%s$%s:%s\n", name, kind.Name, iterations, encode(salt), encode(c.StoredKey), encode(c.ServerKey))
	}
	return lines, nil
}
