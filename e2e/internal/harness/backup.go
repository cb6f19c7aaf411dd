package harness

import "os"

func (m *Member) BackupFile() string { return m.Data + ".backup" }

func (m *Member) BackUp() {
	m.C.T.Helper()
	m.Do("backup", m.Data, m.BackupFile())
}

// LoseDisk kills the node and deletes its data directory.
func (m *Member) LoseDisk() {
	m.Kill()
	if err := os.RemoveAll(m.Data); err != nil {
		m.C.T.Fatal(err)
	}
}

func (m *Member) Restore() {
	m.C.T.Helper()
	m.Do("restore", m.BackupFile(), m.Data)
}
