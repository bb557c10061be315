package state

import (
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Connection holds the settings for one outside service, such as a backup bucket. Its secret
// values are encrypted before they are proposed, and the key is never part of the state.
type Connection struct {
	Name   string            `cbor:"1,keyasint"`
	Public []ConnectionValue `cbor:"2,keyasint,omitempty"` // the values that are not secret
	KeyID  string            `cbor:"3,keyasint,omitempty"` // empty if there are no secret values
	Sealed []byte            `cbor:"4,keyasint,omitempty"`
	Test   ConnectionTest    `cbor:"5,keyasint,omitzero"`
}

// ConnectionTest is the result of a connection's latest test. Its texts contain no secrets.
type ConnectionTest struct {
	At           int64  `cbor:"1,keyasint,omitempty"`
	Failure      string `cbor:"2,keyasint,omitempty"` // in plain words; "" if it passed
	Detail       string `cbor:"3,keyasint,omitempty"`
	Command      string `cbor:"4,keyasint,omitempty"` // that would fix it
	FailingSince int64  `cbor:"5,keyasint,omitempty"`
	Rejected     bool   `cbor:"6,keyasint,omitempty"` // the service refused the values
}

// ConnectionValue is the value of one field of a connection.
type ConnectionValue struct {
	Field string `cbor:"1,keyasint"`
	Value string `cbor:"2,keyasint"`
}

// PutConnection adds or replaces a connection.
type PutConnection struct {
	Connection Connection `cbor:"1,keyasint"`
}

// RemoveConnection deletes a connection.
type RemoveConnection struct {
	Name string `cbor:"1,keyasint"`
}

// RecordConnectionTest stores Tested.Test, unless the connection has changed since it was tested.
type RecordConnectionTest struct {
	Tested Connection `cbor:"1,keyasint"`
}

// The kinds of the commands for connections.
const (
	KindPutConnection        cluster.Kind = 40
	KindRemoveConnection     cluster.Kind = 41
	KindRecordConnectionTest cluster.Kind = 42
)

// Kind of PutConnection.
func (PutConnection) Kind() cluster.Kind { return KindPutConnection }

// Kind of RemoveConnection.
func (RemoveConnection) Kind() cluster.Kind { return KindRemoveConnection }

// Kind of RecordConnectionTest.
func (RecordConnectionTest) Kind() cluster.Kind { return KindRecordConnectionTest }

func withoutConnectionTest(c *PutConnection) cluster.Command {
	older := *c
	older.Connection.Test = ConnectionTest{}
	return &older
}

// TableConnections is the key in cluster.Change.Tables for changes to connections.
const TableConnections = "connections"

const (
	maxConnections    = 32
	maxConnectionName = 64       // bytes
	maxConnectionSize = 64 << 10 // bytes, encoded
)

// RecoveryKitRow names the row that describes the backups' latest recovery kit. It has no private key.
const RecoveryKitRow = "recovery-kit"

func noteConnection(_ *Machine, c *PutConnection) note {
	if c.Connection.Name == RecoveryKitRow {
		return names().or(true)
	}
	return names(c.Connection.Name)
}

type connectionTable map[string]Connection

func restoreConnections(rows []Connection) connectionTable {
	t := connectionTable{}
	for _, c := range rows {
		t[c.Name] = c
	}
	return t
}

func (t connectionTable) sorted() (rows []Connection) {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		rows = append(rows, t[name])
	}
	return rows
}

func (t connectionTable) digest(d *cluster.Digest) {
	for _, c := range t.sorted() {
		d.Row("connection").Value(c)
	}
}

// Connection returns one connection. The caller must not modify its contents.
func (m *Machine) Connection(name string) (Connection, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	c, ok := m.connections[name]
	return c, ok
}

// Connections returns every connection, sorted by name. The caller must not modify their contents.
func (m *Machine) Connections() []Connection {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.connections.sorted()
}

func planConnections(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	switch c := cmd.(type) {
	case *PutConnection:
		row := c.Connection
		_, exists := m.connections[row.Name]
		switch {
		case row.Name == "" || len(row.Name) > maxConnectionName || len(mustMarshal(row)) > maxConnectionSize:
			return nil, cluster.Errorf(cluster.Invalid, "a connection needs a name, and can be at most %d KB", maxConnectionSize>>10)
		case !exists && len(m.connections) >= maxConnections:
			return nil, cluster.Errorf(cluster.Quota, "a workshop can have at most %d connections", maxConnections)
		}
		return m.moves(TableConnections, ch, func() any { m.connections[row.Name] = row; return nil }, nil)
	case *RecordConnectionTest:
		row, exists := m.connections[c.Tested.Name]
		if !exists || !slices.Equal(row.Public, c.Tested.Public) || !slices.Equal(row.Sealed, c.Tested.Sealed) {
			return nil, cluster.Errorf(cluster.Stale, "the connection was changed during its test")
		}
		row.Test = c.Tested.Test
		return m.moves(TableConnections, ch, func() any { m.connections[row.Name] = row; return nil }, nil)
	case *RemoveConnection:
		if _, exists := m.connections[c.Name]; !exists {
			return nil, cluster.Errorf(cluster.NotFound, "This connection has already been removed.")
		}
		return m.moves(TableConnections, ch, func() any { delete(m.connections, c.Name); return nil }, nil)
	}
	return nil, nil
}
