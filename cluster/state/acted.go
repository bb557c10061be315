package state

import "github.com/ahelme/comfyume/cluster"

// KindActed is Acted's kind.
const KindActed cluster.Kind = 13

// Acted enters into the audit what a person had a node do that is no change of
// the table: restart a ComfyUI, free its memory. See Asked and Imported.
type Acted struct {
	What string `cbor:"1,keyasint"` // a sentence, below level 5 only

	Way     uint8    `cbor:"2,keyasint,omitempty"` // which of actedWords
	Names   []string `cbor:"3,keyasint,omitempty"`
	Numbers []int64  `cbor:"4,keyasint,omitempty"`
}

var actedWords = []string{"%s", "sent the %[2]s command to GPU %[1]s", "imported data from the previous workshop (files: %d, bytes: %d)", "stopped %s's render", "took over on %s", "handed the class back to %s"}

// Asked says that a worker was asked for something: "restart".
func Asked(w cluster.WorkerID, what string) *Acted {
	return &Acted{Way: 1, Names: []string{string(w), what}}
}

// Imported says that the files of the workshop before were brought over.
func Imported(files int, bytes int64) *Acted {
	return &Acted{Way: 2, Numbers: []int64{int64(files), bytes}}
}

// StoppedRender says that a participant's render or proxy was stopped.
func StoppedRender(owner cluster.User) *Acted { return &Acted{Way: 3, Names: []string{string(owner)}} }

// TookOver says that a server was made the leader while there was none.
func TookOver(server string) *Acted { return &Acted{Way: 4, Names: []string{server}} }

// HandedBack says that a standby returned the class to a server.
func HandedBack(server string) *Acted { return &Acted{Way: 5, Names: []string{server}} }

// Kind of Acted.
func (Acted) Kind() cluster.Kind { return KindActed }

// maxActed bounds what is said, in bytes.
const maxActed = 300

func (c *Acted) note() note {
	if c.What != "" {
		return names(c.What)
	}
	return note{c.Way, c.Names, c.Numbers}
}

func planActed(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	c, size := cmd.(*Acted), 0
	for _, name := range c.note().names {
		size += len(name)
	}
	if c.What == "" && (c.Way == 0 || m.level < codes) || size > maxActed || len(c.Numbers) > 4 {
		return nil, cluster.Errorf(cluster.Invalid, "an activity log entry must be 1 to %d bytes long", maxActed)
	}
	return m.moves("state", ch, func() any { return nil }, nil)
}

// spelled is the command for builds of level 4.
func (c *Acted) spelled() cluster.Command {
	if c.Way == 0 {
		return c
	}
	return &Acted{What: c.note().say(actedWords)}
}
