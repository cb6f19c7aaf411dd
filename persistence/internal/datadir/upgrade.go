package datadir

// upgradeFormat reads a number other than CurrentFormat. Earlier releases wrote 1 to 8, and the even
// ones for an encrypted store. A FormatStateFile beside those is from an upgrade that was killed
// before it had changed anything else.
func upgradeFormat(number int) Format {
	switch {
	case !KnownFormat(number):
		return Format{Number: number}
	case number%2 == 0:
		return Format{Number: number, Encryption: encryptedWord}
	}
	return Format{Number: number, Encryption: plainWord}
}
