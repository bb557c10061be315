package state

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

// Machine holds the tables. All methods are safe for concurrent use.
type Machine struct {
	kinds registry
	log   *slog.Logger

	mu         sync.RWMutex
	now        int64 // table time, which only RewindTime sets back
	index      uint64
	jobs       *jobs.Table
	files      *files.Table
	people     *people.Table
	models     *models.Table
	class      *classroom.Table
	takes      *takes.Table
	sharing    *sharing.Table
	dailies    *dailies.Table
	catalogue  *catalogue.Table
	operations operations.Table
	course     course.Table
	offloaded  offloadedTable
	lost       lostTable
	seen       remembered
	audit      []Audit
	halted     error // why nothing more is applied: reads go on, marked stale

	connections connectionTable
	histories   Histories

	nodes    *nodes
	settings Settings
	level    uint32 // agreed on, at least 1
	checked  uint64 // the newest boundary that a checkpoint was proposed for
	marked   mark   // of the newest boundary that was crossed here

	zone atomic.Pointer[loadedZone] // a cache, not replicated

	touched  map[jobs.ID]uint64 // index of a job's last change, of the newest changes only
	waits    waits
	watchMu  sync.Mutex
	watchers map[*Watcher]struct{}
}

// New returns an empty machine.
func New(log *slog.Logger) *Machine {
	m := &Machine{kinds: known(), log: log.With("component", "state"), watchers: map[*Watcher]struct{}{}}
	m.clear()
	return m
}

// clear empties the tables. The lock is held, or nobody else has m yet.
func (m *Machine) clear() {
	m.jobs, m.files, m.people, m.models, m.class, m.nodes = jobs.New(), files.New(), people.New(), models.New(), classroom.New(), newNodes()
	m.takes, m.dailies, m.seen, m.audit, m.settings = takes.New(), &dailies.Table{}, newRemembered(), nil, Settings{}
	m.index, m.now, m.level, m.checked, m.marked, m.halted = 0, 0, 1, 0, mark{}, nil
	m.touched, m.catalogue, m.operations = map[jobs.ID]uint64{}, &catalogue.Table{}, operations.Table{}
	m.sharing, m.course, m.offloaded = &sharing.Table{}, course.Table{}, offloadedTable{}
	m.connections, m.histories = connectionTable{}, Histories{}
	m.lost.restore(nil)
	m.setJobRules()
}

// Reset empties the machine: another history begins.
func (m *Machine) Reset() {
	m.mu.Lock()
	m.clear()
	m.mu.Unlock()
	m.notifyAll(0)
}

// Jobs lets f read the job table. f must not keep the table nor block.
func (m *Machine) Jobs(f func(*jobs.Table)) { m.mu.RLock(); defer m.mu.RUnlock(); f(m.jobs) }

// Files lets f read the file table.
func (m *Machine) Files(f func(*files.Table)) { m.mu.RLock(); defer m.mu.RUnlock(); f(m.files) }

// People lets f read the people table.
func (m *Machine) People(f func(*people.Table)) { m.mu.RLock(); defer m.mu.RUnlock(); f(m.people) }

// Models lets f read what workers can do.
func (m *Machine) Models(f func(*models.Table)) { m.mu.RLock(); defer m.mu.RUnlock(); f(m.models) }

// Classroom lets f read what is between the instructor and the class.
func (m *Machine) Classroom(f func(*classroom.Table)) { m.mu.RLock(); defer m.mu.RUnlock(); f(m.class) }

// Applied is the index of the last entry that was applied, and the table's time.
func (m *Machine) Applied() (index uint64, now int64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.index, m.now
}

// Halted is why the machine stopped applying, nil while it does not.
func (m *Machine) Halted() error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.halted
}

// Apply applies one entry: commands that were committed together, in order.
// It returns one encoded answer for each.
func (m *Machine) Apply(index uint64, at int64, cmds [][]byte) [][]byte {
	m.mu.Lock()
	out := make([][]byte, len(cmds))
	ch := newChange(index)
	if m.halted == nil {
		m.crossed(index)
		m.now, m.index = max(m.now, at), index
		m.seen.expire(m.now)
	}
	for i, raw := range cmds {
		out[i] = m.one(raw, &ch)
	}
	reached := m.index
	m.touch(ch)
	m.mu.Unlock()
	m.notify(ch)
	m.waits.reached(reached)
	return out
}

// maxTouched bounds the jobs whose last change is remembered: those before are
// long on every machine that there is.
const maxTouched = 20_000

func (m *Machine) touch(ch cluster.Change) {
	if len(m.touched) > maxTouched {
		clear(m.touched)
	}
	for id := range ch.Jobs {
		m.touched[id] = m.index
	}
}

// Touched is the index of the entry that last changed a job, 0 for one that
// has not changed for long.
func (m *Machine) Touched(id jobs.ID) uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.touched[id]
}

func (m *Machine) one(raw []byte, ch *cluster.Change) []byte {
	refuse := func(e *cluster.Error) []byte { return mustMarshal(answer{Err: e}) }
	if m.halted != nil {
		return refuse(cluster.Errorf(cluster.Unavailable, "this server has stopped applying changes: %v", m.halted))
	}
	var env Envelope
	err := cluster.Unmarshal(raw, &env)
	var cmd cluster.Command
	if err == nil {
		cmd, err = m.kinds.decode(env)
	}
	if err != nil {
		// Skipping what we do not understand would fork the replicas.
		m.halt(fmt.Errorf("entry %d: %w; upgrade this server", m.index, err))
		return refuse(cluster.Errorf(cluster.Unavailable, "this server has stopped applying changes: %v", m.halted))
	}
	if m.kinds[env.Kind].harmless {
		env.ID = ""
	}
	if old, ok := m.seen.answer(env.ID); ok {
		return old
	}
	mutate, refusal := m.plan(cmd, env.Actor, ch)
	a := answer{Err: refusal}
	if refusal == nil {
		if v := mutate(); v != nil {
			a.Body = mustMarshal(v)
		}
		m.note(env, cmd)
	}
	said := mustMarshal(a)
	m.seen.remember(env.ID, m.now, said, m.keep(a))
	return said
}

// plan asks the command's table. A panic there is a refusal: it happened while
// only reading, so the tables are as they were.
func (m *Machine) plan(cmd cluster.Command, actor string, ch *cluster.Change) (mutate func() any, refusal *cluster.Error) {
	defer func() {
		if p := recover(); p != nil {
			m.log.Error("command validation panicked; command rejected", "kind", cmd.Kind(), "index", m.index, "panic", p)
			mutate, refusal = nil, cluster.Errorf(cluster.Internal, "the command could not be validated")
		}
	}()
	err := m.refusedAfterCourse(cmd)
	if err == nil {
		mutate, err = m.kinds[cmd.Kind()].table(m, cmd, actor, ch)
	}
	if err != nil {
		var known *cluster.Error
		if !errors.As(err, &known) {
			known = cluster.Errorf(cluster.Internal, uncodedRefusal)
		}
		return nil, known
	}
	if mutate == nil {
		return nil, cluster.Errorf(cluster.Internal, "no handler for command kind %d", cmd.Kind())
	}
	return mutate, nil
}

// The tables of this package; see also planLevel and planActed.

func planNothing(*Machine, cluster.Command, string, *cluster.Change) (func() any, error) {
	return func() any { return nil }, nil
}

// moves notes that a table will change, unless the command is refused.
func (m *Machine) moves(table string, ch *cluster.Change, mutate func() any, err error) (func() any, error) {
	if err == nil {
		ch.Tables[table] = m.index
	}
	return mutate, err
}

func planNodes(m *Machine, cmd cluster.Command, actor string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.nodes.plan(cmd, m.now, actor, m.level)
	if c, leaves := cmd.(*LeaveNode); leaves && err == nil {
		leave := mutate
		mutate = func() any {
			if !m.standbyNeedsTemplates(c.ID) {
				m.class.Gone(c.ID)
			}
			m.catalogue.Left(c.ID)
			m.operations.Ledger.Left(c.ID, m.now)
			return leave()
		}
	}
	return m.moves("state", ch, mutate, err)
}

func planSettings(m *Machine, cmd cluster.Command, actor string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.settings.plan(cmd, m.now, actor)
	return m.moves("state", ch, mutate, err)
}

func planJobs(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	if c, ok := cmd.(*jobs.Submit); ok && m.people.Gone(c.ID.User) {
		return nil, errGone
	}
	mutate, ids, err := m.jobs.Plan(cmd, m.now)
	for _, id := range ids {
		ch.Jobs[id] = true
	}
	mutate = m.thenCharge(ids, m.thenCollect(cmd, mutate))
	return func() any { out := mutate(); m.dailies.Follow(cmd, m.jobs, m.now); return out }, err
}

// planFiles has the rules across tables as well: only the holder of a job's lease may
// enter its outputs, and an upload must be within its user's limit. Results are entered
// whatever the limit: their job was let in.
func planFiles(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	switch c := cmd.(type) {
	case *files.PutOutputs:
		lease := jobs.Lease{Job: jobs.ID{User: c.User, Prompt: c.Prompt}, Worker: c.Worker, Epoch: c.Epoch}
		lateProxies := m.level >= LateProxiesLevel && c.OnlyProxies() && m.jobs.JustFinished(lease, m.now)
		if err := m.jobs.CheckLease(lease); err != nil && !lateProxies {
			return nil, err
		}
	case *files.PutResults:
		if err := m.jobs.CheckLease(jobs.Lease{Job: jobs.ID{User: c.User, Prompt: c.Prompt}, Worker: c.Worker, Epoch: c.Epoch}); err != nil {
			return nil, err
		}
	case *files.PutInput:
		if limit := m.settings.Quota(c.User).Bytes; limit > 0 { // which no build below level 3 can have
			if err := m.files.CheckRoom(c, limit); err != nil {
				return nil, err
			}
		}
	}
	mutate, u, err := m.files.Plan(cmd, m.now)
	if err == nil && files.Adds(cmd) && m.people.Gone(u) {
		err = errGone
	}
	if err != nil || mutate == nil {
		return nil, err
	}
	ch.Users[u] = true
	if _, all := cmd.(*files.Clear); all {
		theirs := mutate
		mutate = func() any { m.catalogue.Clear(u); return theirs() }
	}
	return func() any {
		out := mutate()
		m.takes.Follow(cmd, m.files)
		if m.sharing.FollowFiles(cmd, u, m.files) {
			ch.Tables["sharing"] = m.index
		}
		return out
	}, nil
}

// errGone answers what was on its way when somebody was removed: nothing of theirs may
// appear after that.
var errGone = cluster.Errorf(cluster.NotFound, "You've been removed from this workshop. Contact your instructor.")

func planPeople(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.people.Plan(cmd, m.now)
	if c, removes := cmd.(*people.Remove); removes && err == nil {
		remove := mutate
		mutate = func() any {
			m.sharing.FollowRemoval(c.Name)
			m.course.Forget(c.Name)
			if c.Files && m.level >= erasureLevel {
				m.erase(c.Name, ch)
			}
			return remove()
		}
		ch.Tables["sharing"] = m.index
	}
	return m.moves("people", ch, mutate, err)
}

func planModels(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.models.Plan(cmd, m.now)
	return m.moves("models", ch, mutate, err)
}

func planClassroom(m *Machine, cmd cluster.Command, actor string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.class.Plan(cmd, m.now, actor)
	return m.moves("classroom", ch, mutate, err)
}

func mustMarshal(v any) []byte {
	b, err := cluster.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("state: encode %T: %v", v, err)) // a defect of a type, found by every test
	}
	return b
}

// digest is the same number on every replica in the same state. The lock is held.
func (m *Machine) digest() uint64 {
	var d cluster.Digest
	m.jobs.Digest(&d)
	m.files.Digest(&d)
	m.people.Digest(&d)
	m.models.Digest(&d)
	m.class.Digest(&d)
	m.takes.Digest(&d)
	m.sharing.Digest(&d)
	m.dailies.Digest(&d)
	m.catalogue.Digest(&d)
	m.operations.Digest(&d)
	m.course.Digest(&d)
	m.offloaded.digest(&d)
	for _, f := range m.LostFiles() {
		d.Row("lost").Text(string(f.Ref)).Int(f.At)
	}
	m.connections.digest(&d)
	if h := &m.histories; len(h.Forks)+len(h.Settled)+len(h.Recovered) > 0 {
		d.Row("histories").Value(h)
	}
	m.nodes.digest(&d)
	m.settings.digest(&d)
	m.seen.digest(&d)
	for i, a := range m.audit {
		a.digest(&d, i)
	}
	return d.Row("state").Int(m.now).Int(int64(m.index)).Int(int64(m.level)).Sum()
}

// snapshot is the file format of everything.
type snapshot struct {
	Version uint32          `cbor:"1,keyasint"`
	Index   uint64          `cbor:"2,keyasint"`
	Now     int64           `cbor:"3,keyasint"`
	Jobs    jobs.Snapshot   `cbor:"4,keyasint"`
	Files   files.Snapshot  `cbor:"5,keyasint"`
	People  people.Snapshot `cbor:"6,keyasint"`
	Models  models.Snapshot `cbor:"7,keyasint"`
	Seen    []memory        `cbor:"8,keyasint"`
	Audit   []Audit         `cbor:"9,keyasint"`

	Nodes    []Node   `cbor:"10,keyasint"`
	Settings Settings `cbor:"11,keyasint"`
	Level    uint32   `cbor:"12,keyasint"` // 0 in snapshots from before there were levels
	Checked  uint64   `cbor:"13,keyasint"`

	Classroom  classroom.Snapshot `cbor:"14,keyasint,omitzero"`
	Takes      takes.Snapshot     `cbor:"15,keyasint,omitzero"`
	Dailies    dailies.Snapshot   `cbor:"16,keyasint,omitzero"`
	Catalogue  catalogue.Snapshot `cbor:"17,keyasint,omitzero"`
	Operations operations.Table   `cbor:"18,keyasint,omitzero"`
	Sharing    sharing.Snapshot   `cbor:"19,keyasint,omitzero"`
	Course     course.Table       `cbor:"25,keyasint,omitzero"`
	Offloaded  []OffloadedFile    `cbor:"26,keyasint,omitempty"`
	Lost       []LostFile         `cbor:"27,keyasint,omitempty"`

	Connections []Connection `cbor:"30,keyasint,omitempty"`
	Histories   Histories    `cbor:"31,keyasint,omitzero"`
}

const snapshotVersion = 1

// Snapshot captures the state and returns a function that writes it later.
func (m *Machine) Snapshot() func(io.Writer) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := snapshot{
		Version: snapshotVersion, Index: m.index, Now: m.now,
		Jobs: m.jobs.Snapshot(), Files: m.files.Snapshot(), People: m.people.Snapshot(), Models: m.models.Snapshot(),
		Seen: m.seen.snapshot(), Audit: append([]Audit(nil), m.audit...),
		Nodes: m.nodes.all(), Settings: m.settings, Level: m.level, Checked: m.checked, Classroom: m.class.Snapshot(), Takes: m.takes.Snapshot(),
		Dailies: m.dailies.Snapshot(), Catalogue: m.catalogue.Snapshot(), Operations: m.operations,
		Sharing: m.sharing.Snapshot(), Course: m.course, Offloaded: m.offloaded.sorted(), Connections: m.connections.sorted(), Lost: m.LostFiles(),
		Histories: m.histories,
	}
	return func(w io.Writer) error { return cluster.NewEncoder(w).Encode(s) }
}

// Restore replaces the state by a snapshot.
func (m *Machine) Restore(r io.Reader) error {
	var s snapshot
	if err := cluster.NewDecoder(r).Decode(&s); err != nil {
		return fmt.Errorf("decode snapshot: %w", err)
	}
	if s.Version != snapshotVersion || s.Level > Level {
		return fmt.Errorf("the snapshot (version %d, data format %d) requires a newer version of ComfyuME; upgrade this server", s.Version, s.Level)
	}
	m.mu.Lock()
	m.index, m.now, m.catalogue, m.operations = s.Index, s.Now, catalogue.Restore(s.Catalogue), s.Operations
	m.nodes, m.settings, m.level, m.checked, m.marked = restoreNodes(s.Nodes), s.Settings, max(s.Level, 1), s.Checked, mark{}
	m.jobs, m.files, m.people, m.models, m.class = jobs.Restore(s.Jobs), files.Restore(s.Files), people.Restore(s.People), models.Restore(s.Models), classroom.Restore(s.Classroom)
	m.setJobRules()
	m.takes, m.dailies, m.seen, m.audit, m.halted = takes.Restore(s.Takes), dailies.Restore(s.Dailies), restoreRemembered(s.Seen), s.Audit, nil
	m.sharing, m.course, m.offloaded = sharing.Restore(s.Sharing), s.Course, restoreOffloaded(s.Offloaded)
	m.connections = restoreConnections(s.Connections)
	m.lost.restore(s.Lost)
	m.histories = s.Histories
	m.mu.Unlock()
	m.notifyAll(s.Index)
	m.waits.reached(s.Index)
	return nil
}
