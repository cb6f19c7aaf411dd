package s3

import (
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"hash/crc32"
	"path"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/s3"
)

const (
	idInName      = 8   // characters of a file's ID in its alternative key
	keptOfLongKey = 300 // bytes at the end, which hold the file's name
)

// keyPrefix is what the keys in a directory begin with.
func keyPrefix(dir string) string { return strings.TrimLeft(strings.TrimSuffix(dir, "/")+"/", "/") }

// objectKey is where a file is published. Header values can make a path that is too long
// or not UTF-8. The store would refuse it for ever and so block the sink.
func objectKey(rec file.Record) string {
	key := strings.ToValidUTF8(keyPrefix(rec.Dir)+rec.Final, "_")
	const limit = s3.MaxKeyBytes - len("-") - idInName
	if len(key) <= limit {
		return key
	}
	sum := fmt.Sprintf("~%08x~", crc32.ChecksumIEEE([]byte(key)))
	return strings.ToValidUTF8(key[:limit-keptOfLongKey-len(sum)]+sum+key[len(key)-keptOfLongKey:], "")
}

var fileNumber = regexp.MustCompile(`^.*\.\d{10,}`)

// alternativeKey is where a file goes whose key is taken. It keeps the extension, by
// which readers choose a codec.
func alternativeKey(rec file.Record) string { return keyWith(rec, rec.ID) }

// uniqueKey is where a file goes if the sink cannot make sure that a key is free. Nothing but
// these very events has it, not even the shorter copy of the file in a restored backup.
func uniqueKey(rec file.Record) string {
	id, length := originalOf(rec.ID, rec.Length)
	sum := sha256.Sum256(fmt.Append(nil, id, " ", length))
	return keyWith(rec, base32.StdEncoding.EncodeToString(sum[:]))
}

func keyWith(rec file.Record, id string) string {
	dir, name := path.Split(objectKey(rec))
	stem := fileNumber.FindString(name)
	if stem == "" {
		stem = name
	}
	return dir + stem + "-" + strings.ToLower(id[:min(len(id), idInName)]) + name[len(stem):]
}
