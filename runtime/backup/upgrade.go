package backup

import "errors"

// Releases up to b175a93c wrote no holes, and began a backup with these lines. The records are the same.
const (
	denseMagic          = magicPrefix + "1\n"
	denseEncryptedMagic = magicPrefix + "2\n"
)

// lastParityFormat is the last store format whose number says whether it is encrypted: the even ones are.
const lastParityFormat = 8

var errNoInventory = errors.New("it is intact, but has no list of partitions: it is of a standalone node, or an earlier release wrote it")

// upgradeMagic returns the current first line for that of any release.
func upgradeMagic(text string) string {
	switch text {
	case denseMagic:
		return magic
	case denseEncryptedMagic:
		return encryptedMagic
	}
	return text
}

// upgrade completes the header of a backup of any release, which began with the line text. The store
// in it is migrated when the restore opens it.
func (h *Header) upgrade(text string) {
	if h.Store.Format <= lastParityFormat {
		h.Store.Encrypted = h.Store.Format%2 == 0
	}
	h.countsDeadBytes = text != upgradeMagic(text)
}
