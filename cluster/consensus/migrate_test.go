package consensus

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stoppedLog is a Log on a folder, without Raft.
func stoppedLog(t *testing.T, root string) *Log {
	t.Helper()
	who, err := readIdentity(root)
	noError(t, err)
	l := &Log{cfg: Config{Dir: root}, log: slog.New(slog.DiscardHandler)}
	l.who.Store(&who)
	return l
}

func migrationOf(t *testing.T, root string) migration {
	t.Helper()
	l := stoppedLog(t, root)
	return migration{root: root, dir: l.logDir(), who: *l.who.Load(), log: l.log}
}

func logWith(term uint64, entries ...[]*raft.Log) *contents {
	return &contents{votes: map[string][]byte{"CurrentTerm": binary.BigEndian.AppendUint64(nil, term)}, entries: slices.Concat(entries...)}
}

// releasedFolder is a folder at data format 3 as the releases leave it. Either log may be nil.
func releasedFolder(t *testing.T, legacy, stored *contents, snapshots ...uint64) (root string) {
	t.Helper()
	root = t.TempDir()
	dir := filepath.Join(root, logFolder)
	noError(t, os.WriteFile(filepath.Join(root, identityFile), []byte(`{"cluster":"c","incarnation":"0123456789abcdef","level":3}`), 0o600))
	if stored != nil {
		noError(t, writeStore(dir, *stored))
	}
	if legacy != nil {
		votes, err := json.Marshal(legacy.votes)
		noError(t, errors.Join(err, os.MkdirAll(filepath.Join(dir, earlierEntries), 0o700)))
		noError(t, errors.Join(writeSegment(filepath.Join(dir, earlierEntries), legacy.entries), os.WriteFile(filepath.Join(dir, earlierVotes), votes, 0o600)))
	}
	for _, index := range snapshots {
		sink, err := snapshotStore(t, dir).Create(raft.SnapshotVersionMax, index, 3, raft.Configuration{}, 1, nil)
		noError(t, err)
		noError(t, sink.Close())
	}
	return root
}

func snapshotStore(t *testing.T, dir string) *raft.FileSnapshotStore {
	t.Helper()
	s, err := raft.NewFileSnapshotStoreWithLogger(dir, 10, newHclog(slog.New(slog.DiscardHandler)))
	noError(t, err)
	return s
}

func snapshotIndexes(t *testing.T, dir string) (out []uint64) {
	t.Helper()
	all, err := snapshotStore(t, dir).List()
	noError(t, err)
	for _, s := range all {
		out = append(out, s.Index)
	}
	return out
}

// openedBy returns what the release with a data format level (3 or 7) would load, following its
// source. The compat stage checks the same with the real binaries.
func openedBy(t *testing.T, level uint32, root string) (c contents, refused bool) {
	t.Helper()
	var id struct{ Level uint32 }
	raw, err := os.ReadFile(filepath.Join(root, identityFile))
	noError(t, errors.Join(err, json.Unmarshal(raw, &id)))
	if id.Level > level {
		return c, true
	}
	read, dir := readLegacyLog, filepath.Join(root, logFolder)
	if level == 7 && exists(filepath.Join(dir, storeFile)) {
		read = readStore
	}
	c, err = read(dir)
	noError(t, err)
	return c, false
}

func sameLog(a, b contents) bool {
	return a.includes(b) && b.includes(a) && reflect.DeepEqual(a.votes, b.votes)
}

// interruptions calls check with a copy of the folder after each step of a plan.
func interruptions(t *testing.T, root string, steps []step, check func(label, root string)) {
	t.Helper()
	for i, do := range steps {
		noError(t, do())
		clone := t.TempDir()
		noError(t, os.CopyFS(clone, os.DirFS(root)))
		check(fmt.Sprintf("after step %d of %d", i+1, len(steps)), clone)
	}
}

func TestInterruptedMigrationLosesNothing(t *testing.T) {
	t.Parallel()
	common, before, after := batch(1, 6, 10, "common"), batch(7, 3, 10, "before"), batch(7, 4, 10, "after")
	for name, c := range map[string]struct {
		legacy, stored, want, archived *contents
		snapshots, kept, shared        []uint64
	}{
		"legacy log only":        {legacy: logWith(3, common), want: logWith(3, common)},
		"empty legacy log":       {legacy: logWith(0), stored: logWith(4, common), want: logWith(4, common)},
		"legacy log that grew":   {legacy: logWith(5, common, after), stored: logWith(3, common), want: logWith(5, common, after)},
		"legacy log with a vote": {legacy: logWith(6, common[:2]), stored: logWith(4, common), want: logWith(6, common)},
		"diverged logs": {
			legacy: logWith(1, after), stored: logWith(4, common, before), want: logWith(4, after), archived: logWith(4, common, before),
			snapshots: []uint64{3, 6, 8}, kept: []uint64{8, 6}, shared: []uint64{6, 3},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := releasedFolder(t, c.legacy, c.stored, c.snapshots...)
			steps, err := migrationOf(t, root).planUpgrade()
			noError(t, err)
			interruptions(t, root, steps, func(when, root string) {
				for _, level := range []uint32{3, 7} {
					if got, refused := openedBy(t, level, root); !refused && !sameLog(got, *c.want) {
						t.Errorf("%s: the release with data format %d starts with the wrong log", when, level)
					}
				}
				l := stoppedLog(t, root)
				noError(t, l.migrate(l.logDir()))
				got, refused := openedBy(t, 7, root)
				formats, err := Inspect(root, 7)
				if refused || err != nil || !sameLog(got, *c.want) || formats != (Formats{Level: 3}) {
					t.Errorf("%s: resuming gave %d entries and %+v: %v", when, len(got.entries), formats, err)
				}
				if _, refused := openedBy(t, 3, root); !refused {
					t.Errorf("%s: the legacy release accepts the converted folder", when)
				}
				asides, err := l.Asides()
				noError(t, err)
				if want := c.archived != nil; l.Unreviewed() != want || (len(asides) == 1) != want {
					t.Fatalf("%s: archived histories: %v", when, asides)
				}
				if c.archived == nil {
					return
				}
				dir := filepath.Join(root, asideFolder, asides[0].Name)
				archived, err := readStore(dir)
				kept, shared := snapshotIndexes(t, l.logDir()), snapshotIndexes(t, dir)
				if err != nil || !sameLog(archived, *c.archived) || !slices.Equal(kept, c.kept) || !slices.Equal(shared, c.shared) {
					t.Errorf("%s: archived %d entries with snapshots %v and kept snapshots %v: %v", when, len(archived.entries), shared, kept, err)
				}
			})
		})
	}
}

func TestInterruptedRevertLosesNothing(t *testing.T) {
	t.Parallel()
	want := logWith(4, batch(5, 9, 21, "entry"))
	root := releasedFolder(t, want, nil)
	m := migrationOf(t, root)
	noError(t, m.run(m.planUpgrade))
	steps, err := m.planRevert()
	noError(t, err)
	interruptions(t, root, steps, func(when, root string) {
		for _, level := range []uint32{3, 7} {
			if got, refused := openedBy(t, level, root); !refused && !sameLog(got, *want) {
				t.Errorf("%s: the release with data format %d starts with the wrong log", when, level)
			}
		}
		noError(t, RevertToLegacy(root, m.log))
		if got, refused := openedBy(t, 3, root); refused || !sameLog(got, *want) {
			t.Errorf("%s: resuming gave %d entries (refused: %v)", when, len(got.entries), refused)
		}
	})
	noError(t, stoppedLog(t, root).NoteLevel(7))
	if err := RevertToLegacy(root, m.log); err == nil || !strings.Contains(err.Error(), "data format 7") {
		t.Errorf("reverting after the data format has risen: %v", err)
	}
}

func TestLegacySegmentRoundTrip(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(29, 5))
	for range 20 {
		want := batch(1+r.Uint64N(1<<40), 1+r.IntN(30), r.IntN(200), "entry")
		for _, l := range want {
			l.Term, l.Type = r.Uint64(), raft.LogType(r.IntN(6))
			if r.IntN(3) == 0 {
				l.Extensions, l.AppendedAt = bytes.Repeat([]byte{7}, 1+r.IntN(9)), time.Time{}
			}
		}
		dir := t.TempDir()
		noError(t, writeSegment(dir, want))
		if got, err := readEarlier(dir); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("read %d of %d entries: %v", len(got), len(want), err)
		}
	}
}

// folderContents maps every file below root, except locks, to its content.
func folderContents(t *testing.T, root string) map[string]string {
	t.Helper()
	out := map[string]string{}
	noError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "lock" {
			return err
		}
		raw, err := os.ReadFile(path)
		out[path] = string(raw)
		return err
	}))
	return out
}

func TestUnreadableFolderIsRefusedUnchanged(t *testing.T) {
	t.Parallel()
	entries := batch(1, 6, 10, "entry")
	flipByte := func(offset int) func(*testing.T) string {
		return func(t *testing.T) string {
			root := releasedFolder(t, logWith(3, entries), logWith(3, entries[:1]))
			all, err := segments(filepath.Join(root, logFolder, earlierEntries))
			noError(t, err)
			raw, err := os.ReadFile(all[0].path)
			noError(t, err)
			raw[offset] ^= 1
			noError(t, os.WriteFile(all[0].path, raw, 0o600))
			return root
		}
	}
	for name, c := range map[string]struct {
		prepare func(*testing.T) string
		want    string
	}{
		"corrupt first entry":  {flipByte(40), "entry 1 in"},
		"corrupt second entry": {flipByte(120), "entry 2 in"},
		"missing snapshot": {func(t *testing.T) string {
			return releasedFolder(t, logWith(1, batch(50, 2, 10, "later")), logWith(3, entries), 6)
		}, "no snapshot includes it"},
		"newer identity": {func(t *testing.T) string {
			root := releasedFolder(t, logWith(3, entries), nil)
			noError(t, os.WriteFile(filepath.Join(root, identityFile), []byte(`{"incarnation":[1],"format":2}`), 0o600))
			return root
		}, "identity.json was written by a newer version"},
		"newer store": {func(t *testing.T) string {
			root := releasedFolder(t, nil, logWith(3, entries))
			l := stoppedLog(t, root)
			s := openedStore(t, l.logDir())
			noError(t, errors.Join(l.who.Load().write(root), s.Set([]byte(formatKey), encodeFormat(storeFormat+1)), s.Close()))
			return root
		}, "store.db was written by a newer version"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := c.prepare(t)
			before := folderContents(t, root)
			_, err := Open(Config{Dir: root, Node: "n1", Level: 8, Logger: slog.New(slog.DiscardHandler)})
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			if !reflect.DeepEqual(folderContents(t, root), before) {
				t.Error("the folder was changed")
			}
		})
	}
}

func TestMigrationKeepsWhatItDidNotRead(t *testing.T) {
	t.Parallel()
	want := logWith(3, batch(1, 6, 10, "entry"))
	l := stoppedLog(t, releasedFolder(t, want, nil))
	const stray = "0000000000000009-0000000000000001.copy.wal"
	noError(t, os.WriteFile(filepath.Join(l.logDir(), earlierEntries, stray), []byte("unknown"), 0o600))
	noError(t, os.Remove(filepath.Join(l.logDir(), earlierVotes)))
	noError(t, errors.Join(l.migrate(l.logDir()), l.migrate(l.logDir())))
	if got, err := readStore(l.logDir()); err != nil || !got.includes(*want) {
		t.Errorf("a log without votes was not converted: %v", err)
	}
	if kept, err := filepath.Glob(filepath.Join(l.logDir(), retiredPrefix+"*", "*")); err != nil || len(kept) != 1 || filepath.Base(kept[0]) != stray {
		t.Errorf("kept %q: %v", kept, err)
	}
}

func TestNewerSnapshotFileIsNamed(t *testing.T) {
	t.Parallel()
	_, err := ReadImage(strings.NewReader("comfyume table 2\n\x00\x00\x00\x00"))
	if err == nil || !strings.Contains(err.Error(), "newer version of ComfyuME (format 2") {
		t.Errorf("got %v", err)
	}
}
