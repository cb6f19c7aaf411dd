package agent

import (
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/client/jceks"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/topologies"
)

// Flume encrypts each file channel by itself. Here all channels share the node's store, so
// their encryption.* properties supply the keys of that store.

const (
	activeKeyProperty = "encryption.activeKey"
	keyProvider       = "encryption.keyProvider"
	keyStoreFile      = keyProvider + ".keyStoreFile"
	keyStorePassword  = keyProvider + ".keyStorePasswordFile"
	keyPrefix         = keyProvider + ".keys."
	keyPasswordSuffix = ".passwordFile"

	maxKeyStoreBytes = 1 << 20
)

// StoreKeys returns the keys in keyFile if that is set, else the EncryptionKeys of a, which may be nil.
func StoreKeys(keyFile string, a *topologies.Agent) (*encryption.Keyring, error) {
	switch {
	case keyFile != "":
		return encryption.ReadKeyFile(keyFile)
	case a != nil:
		return EncryptionKeys([]topologies.Agent{*a})
	}
	return nil, nil
}

// EncryptionKeys returns the keys that the agents' channels name in Flume's encryption.*
// properties, or nil if none has any. The active key is that of the first such channel.
func EncryptionKeys(agents []topologies.Agent) (keys *encryption.Keyring, err error) {
	for _, a := range agents {
		for _, c := range a.Channels {
			if !wantsEncryption(&c) {
				continue
			}
			if keys == nil {
				keys = encryption.NewKeyring("the key store " + c.Settings.Path(keyStoreFile))
			}
			if err := addChannelKeys(keys, c.Settings.Afresh(), true); err != nil {
				return nil, encryption.KeyErrorf("%s: channel %s: %w", c.Pos, c.Name, err)
			}
		}
	}
	return keys, nil
}

func wantsEncryption(c *topologies.Component) bool {
	return c.Kind != nil && (c.Kind.Name == "file" || c.Kind.Name == "spillablememory") && len(c.Settings.Keys("encryption.")) > 0
}

// checkEncryption refuses a channel that asks for encryption on a node without it. In a
// dry run it checks that the active key can be read.
func (cb *channelBuilder) checkEncryption(c *topologies.Component) error {
	switch {
	case !wantsEncryption(c):
		return nil
	case cb.env.Store == nil:
		return addChannelKeys(encryption.NewKeyring(""), c.Settings, false)
	case cb.env.Store.Cipher() == nil:
		return encryption.KeyErrorf("it has encryption.* properties, and this node's store is not encrypted: " +
			"start a node on a new data directory with this file or with --encryption-key-file; docs/secure/encryption.md says how to convert a store")
	}
	return nil
}

// addChannelKeys adds the channel's active key, and with older set all other keys of its
// key store that can be read. As in Flume, those matter only if data needs them.
func addChannelKeys(keys *encryption.Keyring, s topologies.Settings, older bool) error {
	if err := checkEncryptionProperties(s); err != nil {
		return err
	}
	password, err := readPassword(s.Path(keyStorePassword))
	if err != nil {
		return err
	}
	data, err := bounded.ReadFile(s.Path(keyStoreFile), maxKeyStoreBytes)
	if err != nil {
		return err
	}
	store, err := jceks.Read(data, password)
	if err != nil {
		s.Fail(keyStoreFile, err.Error())
		return s.Err()
	}
	add := func(alias string) error {
		if keys.Has(alias) {
			return nil
		}
		password, err := keyPassword(s, alias, password)
		if err != nil {
			return err
		}
		secret, err := store.AESKey(alias, password)
		if err != nil {
			return err
		}
		return keys.Add(alias, secret)
	}
	if err := add(strings.ToLower(strings.TrimSpace(s.String(activeKeyProperty)))); err != nil {
		s.Fail(activeKeyProperty, err.Error())
		return s.Err()
	}
	if older {
		for _, alias := range slices.Sorted(maps.Keys(store)) {
			_ = add(alias) // the store names a key that it needs and lacks
		}
	}
	return nil
}

func checkEncryptionProperties(s topologies.Settings) error {
	for _, name := range []string{activeKeyProperty, "encryption.cipherProvider", keyProvider, keyStoreFile, keyStorePassword} {
		if strings.TrimSpace(s.String(name)) == "" {
			s.Fail(name, "it is required with the other encryption.* properties")
		}
	}
	const flume = "org.apache.flume.channel.file.encryption."
	for _, p := range [][3]string{
		{"encryption.cipherProvider", "AESCTRNOPADDING", flume + "AESCTRNoPaddingProvider"},
		{keyProvider, "JCEKSFILE", flume + "JCEFileKeyProvider$Builder"},
	} {
		if given := strings.TrimSpace(s.String(p[0])); given != "" && !strings.EqualFold(given, p[1]) && given != p[2] {
			s.Fail(p[0], "only "+p[1]+" is supported; or remove the encryption.* properties and use --encryption-key-file")
		}
	}
	for _, rest := range s.Keys(keyPrefix) {
		if !strings.HasSuffix(rest, keyPasswordSuffix) {
			s.Fail(keyPrefix+rest, "a key has only the property passwordFile")
		}
	}
	return s.Err()
}

// keyPassword falls back on the store's password where Flume does: also if the key's own
// password file does not exist.
func keyPassword(s topologies.Settings, alias, storePassword string) (string, error) {
	for _, rest := range s.Keys(keyPrefix) {
		if !strings.EqualFold(rest, alias+keyPasswordSuffix) {
			continue
		}
		if password, err := readPassword(s.Path(keyPrefix + rest)); !os.IsNotExist(err) {
			return password, err
		}
	}
	return storePassword, nil
}

func readPassword(path string) (string, error) {
	text, err := bounded.ReadFile(path, maxKeyStoreBytes)
	return strings.TrimFunc(string(text), func(c rune) bool { return c <= ' ' }), err // as Java's trim
}
