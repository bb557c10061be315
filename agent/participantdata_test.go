package agent_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
	"github.com/ahelme/comfyume/roles/mediatest"
)

var bothParticipants = []cluster.User{"user001", "user002"}

// class is a workshop in which an owner and a classmate each have every kind of participant data.
// A third person, their peer, shares takes with them and comments on theirs.
type class struct {
	backupsPage
	registry         string // URL of the node pack registry
	owner, classmate *participant
	peerPassword     string
}

// newClass has no server yet. Rendering cuts and extracting frames need ffmpeg.
func newClass(t *testing.T) *class {
	t.Helper()
	mediatest.FFmpeg(t, nil, "-version")
	mux := http.NewServeMux()
	registry := httptest.NewServer(mux)
	t.Cleanup(registry.Close)
	mux.HandleFunc("/packs.json", func(w http.ResponseWriter, _ *http.Request) {
		if _, err := fmt.Fprintf(w, `{"%s/grain":[["Grain"],{}]}`, registry.URL); err != nil {
			t.Error(err)
		}
	})
	c := &class{registry: registry.URL, peerPassword: "third"}
	c.owner = &participant{class: c, user: "user001", password: "secret", firstPassword: "secret", label: "ann"}
	c.classmate = &participant{class: c, user: "user002", password: "other", firstPassword: "other", label: "bob"}
	return c
}

func (c *class) peer() *participant {
	return &participant{class: c, user: "user003", password: c.peerPassword, label: "cat"}
}

func (c *class) config(t *testing.T) config.Config {
	t.Helper()
	cfg := dev(t, t.TempDir())
	cfg.Participants["user003"], cfg.PackRegistry, cfg.BackupEvery = config.Secret(c.peerPassword), c.registry+"/packs.json", patience
	cfg.Price = jobs.Price{Hour: 1e6, Currency: "EUR"}
	return cfg
}

// startClass starts a single server, and creates the data.
func startClass(t *testing.T) *class {
	t.Helper()
	c := newClass(t)
	c.backupsPage = openBackupsPage(t, c.config(t))
	c.createData()
	return c
}

func (c *class) createData() {
	c.t.Helper()
	until(c.t, "an idle GPU", func() bool { v := c.view(); return len(v.Workers) == 1 && v.Workers[0].State == "idle" })
	for _, kind := range participantData() {
		for _, p := range []*participant{c.owner, c.classmate} {
			if kind.create != nil {
				kind.create(p)
			}
		}
	}
	c.expect("creating it", c.owner, unchanged)
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func unchanged(outcomes) outcome { return kept }

// expect compares what a participant has with each kind's outcome of an event.
func (c *class) expect(event string, p *participant, outcomeOf func(outcomes) outcome) {
	c.t.Helper()
	for _, kind := range participantData() {
		switch want, got := outcomeOf(kind.after), kind.present(p); {
		case got == want.present:
		case want.knownFailure:
			c.t.Errorf("%s: %s now survives %s, so remove its known failure (%s)", p.label, kind.name, event, want.reason)
		default:
			c.t.Errorf("%s: %s after %s: present is %t, want %t (%s)", p.label, kind.name, event, got, want.present, want.reason)
		}
	}
}

// expectExport compares the owner's Download all with each kind's outcome.
func (c *class) expectExport() {
	c.t.Helper()
	raw := c.owner.read("/workshop/takes/home.zip")
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	c.must(err)
	for _, kind := range participantData() {
		got := kind.exported != nil && slices.ContainsFunc(archive.File, func(f *zip.File) bool {
			name, text := kind.exported(c.owner)
			content, err := fs.ReadFile(archive, f.Name)
			c.must(err)
			return strings.HasSuffix(f.Name, name) && bytes.Contains(content, []byte(text))
		})
		if want := kind.after.export; got != want.present {
			c.t.Errorf("%s: exported is %t, want %t (%s)", kind.name, got, want.present, want.reason)
		}
	}
	if bytes.Contains(raw, []byte(c.classmate.private(""))) { // The ZIP is uncompressed.
		c.t.Error("the export has a classmate's data")
	}
}

// expectNoTrace searches the tables and stored files, including what no page shows.
func (c *class) expectNoTrace(p *participant) {
	c.t.Helper()
	const activityLog = 9 // its key in a snapshot
	var snapshot bytes.Buffer
	c.must(c.tables().Snapshot()(&snapshot))
	var tables map[int]cbor.RawMessage
	c.must(cluster.NewDecoder(&snapshot).Decode(&tables))
	const rememberedReplies = 8 // kept for ten minutes
	for key, table := range tables {
		if at := bytes.Index(table, []byte(p.private(""))); at >= 0 && key != activityLog && key != rememberedReplies {
			c.t.Errorf("table %d of the snapshot still has %.40q", key, table[at:])
		}
	}
	if c.stores([]byte(p.private(""))) {
		c.t.Errorf("the workshop still refers to a file of %s's", p.label)
	}
}

// backUp sets up backups and makes one.
func (c *class) backUp() (name, kit string) {
	c.t.Helper()
	c.save(folderForm(c.t.TempDir()+"/backups"), true, "")
	kit = c.post("backups/kit", nil, true, "").Kit
	var made []backups.Backup
	c.decode(c.admin("backup/run", object{}), &made)
	return made[0].Name, kit
}

func (c *class) restoreFiles(p *participant, backup string) {
	c.t.Helper()
	var restored backups.BackupFiles
	c.decode(c.admin("backup/files", backups.Asked{Name: backup, User: p.user}), &restored)
	if len(restored.Failed) > 0 {
		c.t.Errorf("not restored: %q", restored.Failed)
	}
}

// addAgain creates an account with a participant's username and a new password.
func (c *class) addAgain(p *participant) {
	c.t.Helper()
	p.password += "-new"
	c.admin("users", object{"name": p.user, "password": p.password})
}

func TestParticipantDataAfterRestoringABackup(t *testing.T) {
	t.Parallel()
	c := startClass(t)
	capture := classroom.TemplateCapture{Version: cluster.Ref(strings.Repeat("a", 64)), Software: "1.59.1", Data: []byte("a captured prompt")}
	n, _ := c.agent.Storage()
	if err := cluster.Commit(t.Context(), n.Core.Propose, &classroom.SetTemplateCapture{Name: "rain", Capture: capture}); err != nil {
		t.Fatal(err)
	}
	c.admin("course/defaults", object{"shape": "2.39:1"})
	backup, kit := c.backUp()
	for _, kind := range participantData() {
		if kind.discard != nil {
			if kind.discard(c.owner); kind.present(c.owner) {
				t.Errorf("%s is present after it was discarded", kind.name)
			}
		}
	}
	c.restoreFiles(c.owner, backup)
	c.expect("restoring their files", c.owner, func(o outcomes) outcome { return o.undo })
	c.expect("restoring someone else's files", c.classmate, unchanged)

	c.stop()
	c.backupsPage = c.restore(c.config(t), kit, backup)
	c.expect("replacing the server", c.owner, func(o outcomes) outcome { return o.replacement })
	c.tables().Classroom(func(table *classroom.Table) {
		if got := classroom.FindListing(table.Listings(), "rain").Capture; got == nil || !bytes.Equal(got.Data, capture.Data) {
			t.Errorf("the template's capture was restored as %+v", got)
		}
	})
	if !c.owner.sees("/workshop/films", `"shape":"2.39:1"`) {
		t.Error("the class defaults were not restored")
	}
}

func TestParticipantDataAfterRemoval(t *testing.T) {
	t.Parallel()
	c := startClass(t)
	backup, _ := c.backUp()
	c.admin("remove", object{"user": c.owner.user, "files": true})
	c.expectNoTrace(c.owner)
	c.addAgain(c.owner)
	c.expect("removal", c.owner, func(o outcomes) outcome { return o.removal })
	c.restoreFiles(c.owner, backup)
	c.expect("removal and a restore", c.owner, func(o outcomes) outcome { return o.rebuild })
	c.expect("someone else's removal", c.classmate, unchanged)

	c.admin("remove", object{"user": c.classmate.user})
	var later []backups.Backup
	c.decode(c.admin("backup/run", object{}), &later)
	c.addAgain(c.classmate)
	c.expect("removal that keeps their files", c.classmate, func(o outcomes) outcome { return o.readmission })

	c.admin("remove", object{"user": c.classmate.user, "files": true})
	c.addAgain(c.classmate)
	c.restoreFiles(c.classmate, later[0].Name)
	c.expect("restoring a backup made while they were removed", c.classmate, func(o outcomes) outcome { return o.rebuild })
}

func TestParticipantDataAfterArchiving(t *testing.T) {
	t.Parallel()
	c := startClass(t)
	c.expectExport()
	c.backUp()
	course := func() (info courses.Info) {
		c.decode(c.dashboard(http.MethodGet, "course", nil), &info)
		return info
	}
	c.admin("course/end", courses.Ending{Now: true})
	until(t, "the archive", func() bool { return len(course().Archived) == 1 })
	c.admin("users", object{"name": c.peer().user, "password": c.peerPassword})
	c.addAgain(c.owner)
	c.expect("archiving", c.owner, func(o outcomes) outcome { return o.archive })

	c.admin("course/restore", courses.Restoring{Course: 1, User: c.owner.user})
	until(t, "the restore", func() bool { return course().Restores[0].Done })
	c.expect("restoring the username's last holder", c.owner, func(o outcomes) outcome { return o.archive })
	c.owner.user = course().Restores[0].As
	c.admin("users/"+string(c.owner.user)+"/password", object{"password": c.owner.password})
	c.expect("restoring them from the archive", c.owner, func(o outcomes) outcome { return o.unarchive })
}

func TestParticipantDataAfterFailover(t *testing.T) {
	t.Parallel()
	c, fabric := newClass(t), tailnettest.New()
	join := func(name string, roles ...cluster.Role) *class {
		cfg := c.config(t)
		cfg.Dev, cfg.Hostname, cfg.Roles, cfg.Vote, cfg.Profile = false, name, roles, consensus.VoteAuto, consensus.WAN
		if cfg.Has(cluster.GPU) {
			cfg.ComfyUIURLs = []string{"sketch"}
		}
		cfg.Joined = fabric.Join("id-"+name, name, cfg.Tag())
		return &class{backupsPage: backupsPage{start(t, cfg)}}
	}
	servers := []*class{join("a", cluster.Queue, cluster.Gateway), join("b", cluster.Queue, cluster.Gateway), join("c", cluster.Queue, cluster.Gateway)}
	gpu := join("gpu", cluster.GPU)
	useLeader := func() {
		until(t, "a leader of three voters", func() bool {
			return slices.ContainsFunc(servers, func(s *class) bool {
				n, _ := s.agent.Storage()
				log := n.Core.Raft.Status()
				c.backupsPage = s.backupsPage
				return n.Core.Raft.Leads() && log.Voters() == 3 && s.tables().Level() == state.Level && s.agent.Health().Ready
			})
		})
	}
	for _, s := range servers { // each one sets the passwords as it starts, which ends earlier sessions
		until(t, "a ready server", func() bool { return s.agent.Health().Ready })
	}
	useLeader()
	c.createData()
	until(t, "every server to have every file", func() bool {
		return !slices.ContainsFunc(servers, func(s *class) bool {
			n, _ := s.agent.Storage()
			return slices.ContainsFunc(c.refs(), func(ref cluster.Ref) bool { _, ok := n.Blobs.Has(t.Context(), ref); return !ok })
		})
	})
	gpu.stop()

	n, _ := c.agent.Storage()
	fabric.Isolate("id-" + n.Self.Name)
	c.stop()
	servers = slices.DeleteFunc(servers, func(s *class) bool { return s.running == c.running })
	useLeader()
	c.expect("failover", c.owner, func(o outcomes) outcome { return o.failover })
}
