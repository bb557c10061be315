package importv1

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// File names one file of the predecessor's on its way in.
type File struct {
	User cluster.User
	Area string // Document, Input or Output
	Path string // in the area, with slashes
	Ref  cluster.Ref
	Size int64
	Made int64 // milliseconds since 1970
}

// Where a file of the predecessor's goes.
const (
	Document = "documents"
	Settings = "settings"
	Input    = string(files.Input)
	Output   = string(files.Output)
)

// Query is the file's name in requests.
func (f File) Query() url.Values {
	return url.Values{
		"user": {string(f.User)}, "area": {f.Area}, "path": {f.Path}, "sha256": {string(f.Ref)},
		"size": {strconv.FormatInt(f.Size, 10)}, "made": {strconv.FormatInt(f.Made, 10)},
	}
}

// ReadFile reads what Query wrote, Invalid if it is not a file's description.
func ReadFile(q url.Values) (f File, err error) {
	f = File{User: cluster.User(q.Get("user")), Area: q.Get("area"), Path: q.Get("path"), Ref: cluster.Ref(q.Get("sha256"))}
	if f.Size, err = strconv.ParseInt(q.Get("size"), 10, 64); err != nil || f.Size < 0 || !f.Ref.Valid() {
		return f, cluster.Errorf(cluster.Invalid, "the file's size and sha256 are required")
	}
	if f.Made, err = strconv.ParseInt(q.Get("made"), 10, 64); err != nil {
		return f, cluster.Errorf(cluster.Invalid, "the file's creation time is required")
	}
	return f, nil
}

// Place says where a file of the predecessor's stands, or would.
type Place struct {
	Path    string `json:"path"`    // in its area; another than was asked for if that name is taken by something else
	Already bool   `json:"already"` // it was there before, byte for byte
}

// Import brings files of the predecessor's into the table.
type Import struct {
	Machine *state.Machine
	Blobs   blob.Store
	Propose cluster.Proposer
	// Template is the workshop's workflow that people see at a path, nil if none.
	Template func(path string) []byte
	Mark     string // goes into the name of what finds its own taken
	// Instructor is the name that opens the dashboard: no person's.
	Instructor cluster.User
}

// maxNames is under how many names a file is tried.
const maxNames = 10

// Look finds the place of a file: where it stands already, under whichever of its
// names, else the first name that is free. Nothing of the person's is replaced.
func (im *Import) Look(f File) (Place, error) {
	if clean, err := files.CleanPath(f.Path); err != nil || clean != f.Path || f.Area != Document && f.Area != Input && f.Area != Output {
		return Place{}, cluster.Errorf(cluster.Invalid, "invalid file name; rename the file (no backslashes or control characters, at most 255 bytes)")
	}
	if err := im.known(f.User); err != nil {
		return Place{}, err
	}
	free, mark := "", im.Mark
	if original, _ := files.CopyOf(f.Path); f.Area == Document && original == files.FilmsPath {
		mark = files.MarkBackup
	}
	for n := range maxNames {
		p := files.CopyName(f.Path, mark, n)
		switch ref := im.at(f, p); {
		case ref == f.Ref:
			return Place{Path: p, Already: true}, nil
		case ref == "" && free == "":
			free = p
		}
	}
	if free == "" {
		return Place{}, cluster.Errorf(cluster.Conflict, "%s already has %d files with this name or a numbered version of it; rename the file", f.User, maxNames)
	}
	_, err := files.CleanPath(free)
	return Place{Path: free}, err
}

func (im *Import) known(u cluster.User) (err error) {
	im.Machine.People(func(t *people.Table) {
		if _, ok := t.Person(u); !ok && u != config.OwnName(im.Instructor) { // That account is created with its first file.
			err = cluster.Errorf(cluster.NotFound, "there is no user %q: %s", u, cure.AddUser.Say(u))
		}
	})
	return err
}

// at is the digest of what a person has at a path, "" for nothing. A template
// that they neither replaced nor had before counts as nothing: it gives way to
// their own, as when they save.
func (im *Import) at(f File, p string) (ref cluster.Ref) {
	if f.Area != Document {
		im.Machine.Files(func(t *files.Table) {
			have, _ := t.File(f.User, placeOf(f.Area, p))
			ref = have.Ref
		})
		return ref
	}
	var doc files.Doc
	own := false
	im.Machine.Files(func(t *files.Table) { doc, own = t.Doc(f.User, p) })
	switch {
	case own && !doc.Gone && doc.Ref != "":
		return doc.Ref
	case own && !doc.Gone:
		return digestOf(doc.Data)
	}
	if raw := im.Template(p); raw != nil && digestOf(raw) == f.Ref {
		return f.Ref
	}
	return ""
}

func digestOf(b []byte) cluster.Ref {
	sum := sha256.Sum256(b)
	return cluster.Ref(hex.EncodeToString(sum[:]))
}

func placeOf(area, p string) files.Place {
	dir, name := path.Split(p)
	return files.Place{Area: files.Area(area), Subfolder: strings.Trim(dir, "/"), Name: name}
}

// Take enters a file. It can be asked for again whenever that is in doubt.
func (im *Import) Take(ctx context.Context, f File, body io.Reader) (Place, error) {
	place, err := im.Look(f)
	if err != nil || place.Already {
		return place, err
	}
	var data []byte
	if f.Area == Document && f.Size <= files.MaxInline {
		if data, err = io.ReadAll(io.LimitReader(body, f.Size+1)); err == nil && digestOf(data) != f.Ref {
			err = errChanged
		}
	} else {
		var ref cluster.Ref
		if ref, _, err = im.Blobs.Put(ctx, body, f.Size); err == nil && ref != f.Ref {
			err = errChanged
		}
	}
	if err != nil {
		return Place{}, err
	}
	for range maxNames { // somebody may save under the name meanwhile
		if err := im.enter(ctx, f, place.Path, data); cluster.CodeOf(err) != cluster.Conflict {
			return place, err
		}
		if place, err = im.Look(f); err != nil || place.Already {
			return place, err
		}
	}
	return Place{}, cluster.Errorf(cluster.Conflict, "%s saved other files under this name during the import; import again", f.User)
}

var errChanged = cluster.Errorf(cluster.Invalid, "the file changed while it was being read; import again")

// commitWithin bounds how long one change waits for a leader.
const commitWithin = 30 * time.Second

func (im *Import) commit(ctx context.Context, cmd cluster.Command) (cluster.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, commitWithin)
	defer cancel()
	out, err := im.Propose.Propose(ctx, cmd)
	if errors.Is(err, context.DeadlineExceeded) {
		err = cluster.Errorf(cluster.NoLeader, "the workshop is not accepting changes; %s", cure.SeeStatus.Say())
	}
	return out, err
}

// enter proposes the row of a file whose bytes are here. Conflict says that the
// name was taken meanwhile.
func (im *Import) enter(ctx context.Context, f File, p string, data []byte) error {
	if f.Area == Document {
		put := &files.PutDoc{User: f.User, Path: p, Data: data, Size: f.Size, IfAbsent: true}
		if f.Size > files.MaxInline {
			put.Ref = f.Ref
		}
		_, err := im.commit(ctx, put)
		return err
	}
	made := f.Made
	if now := time.Now().UnixMilli(); made <= 0 || made > now {
		made = now
	}
	out, err := im.commit(ctx, &files.Adopt{User: f.User, Files: []files.File{{Place: placeOf(f.Area, p), Ref: f.Ref, Size: f.Size, Created: made}}})
	if err != nil {
		return err
	}
	var entered []files.Place
	if err := out.Decode(&entered); err != nil {
		return fmt.Errorf("could not read the list of imported files: %w", err)
	}
	if len(entered) == 0 {
		return cluster.Errorf(cluster.Conflict, "another file was saved under this name during the import")
	}
	return nil
}

// Kept answers POST /api/import/v1/settings: how many keys of a settings file
// were taken or stood there already, and which the person has otherwise here.
type Kept struct {
	Taken   int      `json:"taken"`
	Already int      `json:"already"`
	Kept    []string `json:"kept"`
}

// Bounds of a settings file and of the settings in one entry of the log, in bytes.
const (
	MaxSettings = 4 << 20
	maxEntry    = 200 << 10
)

// Settings takes a person's settings from a JSON object, all that are not there yet: what the
// workshop has stays. With dry it only says what it would do.
func (im *Import) Settings(ctx context.Context, u cluster.User, body io.Reader, dry bool) (Kept, error) {
	out := Kept{Kept: []string{}}
	raw, err := io.ReadAll(body)
	if err != nil {
		return out, cluster.Errorf(cluster.TooLarge, "the settings file was not fully received or is larger than %d MB", MaxSettings>>20)
	}
	if raw, err = written.JSON(raw); err != nil {
		return out, cluster.Errorf(cluster.Invalid, "the settings file is not a valid JSON object (%s); fix or delete it", cluster.MessageOf(err))
	}
	fields, err := rawjson.ParseObject(raw)
	if err != nil {
		return out, cluster.Errorf(cluster.Invalid, "the settings file is not a valid JSON object; fix or delete it")
	}
	have := map[string][]byte{}
	im.Machine.Files(func(t *files.Table) {
		for _, s := range t.Settings(u) {
			have[s.Key] = s.Value
		}
	})
	var fresh []files.Setting
	for _, f := range fields {
		value := compact(f.Value)
		switch old, there := have[f.Key]; {
		case !there:
			fresh = append(fresh, files.Setting{Key: f.Key, Value: value})
			have[f.Key] = value
		case bytes.Equal(compact(old), value):
			out.Already++
		default:
			out.Kept = append(out.Kept, f.Key)
		}
	}
	out.Taken = len(fresh)
	if dry {
		return out, nil
	}
	if err := im.known(u); err != nil {
		return out, err
	}
	for len(fresh) > 0 {
		n, size := 0, 0
		for n < len(fresh) && (n == 0 || size+len(fresh[n].Value) <= maxEntry) {
			size += len(fresh[n].Key) + len(fresh[n].Value)
			n++
		}
		if _, err := im.commit(ctx, &files.PutSettings{User: u, Settings: fresh[:n]}); err != nil {
			return out, err
		}
		fresh = fresh[n:]
	}
	return out, nil
}

// compact is a JSON value without the spaces that are not part of it.
func compact(raw []byte) []byte {
	var out bytes.Buffer
	if err := json.Compact(&out, raw); err != nil {
		return raw
	}
	return out.Bytes()
}
