package importv1

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/written"
)

// found is a file of the old tree that shall be taken.
type found struct {
	File
	source string // as people know it: FOLDER/userNNN/...
	root   *os.Root
	rel    string // below root
}

// tree walks the folders of the old workshop. Nothing outside of them is read:
// links are followed inside a person's folder alone. Everything that it meets is
// either found or told to report.
type tree struct {
	people  map[cluster.User]bool
	earlier []string // see Ready.Imported
	report  *reporter
	folders []folder
	found   []found
	roots   []*os.Root
}

// placer says what becomes of a path below a person's folder: its area and its
// path there, or why it is not taken. A folder is entered when neither is set.
type placer func(rel string, folder bool) (area, at, why string)

// folder is one of the old folders.
type folder struct {
	dir   string
	loose bool // it may have nothing but files that are nobody's
	whole bool // all folders of a person are walked, so what a link leads to is met anyway
	place placer

	root    *os.Root
	entries []fs.DirEntry
}

// open looks whether a folder can be read.
func (w *tree) open(a folder) (err error) {
	if a.root, err = os.OpenRoot(a.dir); err != nil {
		if target, notLink := os.Readlink(filepath.Clean(a.dir)); notLink == nil {
			return fmt.Errorf("cannot read %s, which links to %s: %w", a.dir, plain(target), errors.Unwrap(err))
		}
		return fmt.Errorf("cannot read %s: %w", a.dir, errors.Unwrap(err))
	}
	w.roots = append(w.roots, a.root)
	if a.entries, err = fs.ReadDir(a.root.FS(), "."); err != nil {
		return fmt.Errorf("cannot read %s: %w", a.dir, err)
	}
	w.folders = append(w.folders, a)
	return nil
}

// walk walks DIR/userNNN/ of every person.
func (w *tree) walk(a folder) {
	dir, root := a.dir, a.root
	persons, strays := 0, 0
	for _, e := range a.entries {
		name, source := e.Name(), path.Join(filepath.Base(dir), e.Name())
		info, err := root.Stat(name)
		mine := w.people[cluster.User(name)] || oldID.MatchString(name)
		switch {
		case hidden(name):
			w.leave(root, name, source, "hidden")
		case err != nil && mine:
			w.report.miss(source, "the link is broken or points outside the folder; replace the link with the folder itself")
		case err != nil:
			w.report.ignore(source, 1, linkOr(e, err))
		case !info.IsDir():
			strays++
			w.report.ignore(source, 1, "not in a user's folder, so its owner is unknown; move it into "+filepath.Base(dir)+"/USER/ and import again")
		case !w.people[cluster.User(name)] && slices.Contains(w.earlier, state.ImportedAccount(cluster.User(name))):
			persons++
			w.leave(root, name, source, removedSince(cluster.User(name)))
		case mine:
			persons++
			w.person(root, name, source, a)
		default:
			w.leave(root, name, source, "no user has that name; "+cure.AddIfSomebodys.Say(name))
		}
	}
	// The old system's uploads lay without folders: that is no sign of a wrong one.
	if persons == 0 && (strays == 0 || !a.loose) {
		w.report.miss(dir, "no user folders (such as user001) were found; check the path and make sure it is mounted")
	}
}

// oldID is a name as the old installation gave them.
var oldID = regexp.MustCompile(`^[A-Za-z][A-Za-z_.-]*\d{3,}$`)

func hidden(name string) bool { return strings.HasPrefix(name, ".") }

// linkOr is why something cannot be looked at.
func linkOr(e fs.DirEntry, err error) string {
	if e.Type()&fs.ModeSymlink != 0 {
		return "the link is broken or points outside the folder"
	}
	return "cannot be read: " + why(err)
}

func why(err error) string {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err.Error()
	}
	return err.Error()
}

func (w *tree) person(top *os.Root, name, source string, a folder) {
	root, err := top.OpenRoot(name)
	if err != nil {
		w.report.miss(source, "cannot be read: "+why(err))
		return
	}
	w.roots = append(w.roots, root)
	user := cluster.User(name)
	err = fs.WalkDir(root.FS(), ".", func(rel string, e fs.DirEntry, err error) error {
		at := path.Join(source, rel)
		switch {
		case err != nil: // of a folder that cannot be read
			w.report.miss(at, "cannot be read: "+why(err))
			return nil
		case rel == ".":
			return nil
		}
		area, target, reason := a.place(rel, e.IsDir())
		if e.Type()&fs.ModeSymlink != 0 {
			if info, err := root.Stat(rel); err == nil && info.IsDir() {
				w.link(rel, at, a)
				return nil
			}
		}
		if reason != "" {
			w.leave(root, rel, at, reason)
			if e.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if !e.IsDir() {
			w.file(root, user, e, found{File: File{User: user, Area: area, Path: target}, source: at, root: root, rel: rel})
		}
		return nil
	})
	if err != nil {
		w.report.miss(source, "cannot be read: "+why(err))
	}
}

// link tells of a link to a folder, which is not followed.
func (w *tree) link(rel, source string, a folder) {
	switch _, _, reason := a.place(rel, true); {
	case reason != "":
		w.report.ignore(source, 1, reason)
	case a.whole:
		w.report.ignore(source, 1, "link to a folder; the folder it points to is imported separately")
	default:
		w.report.miss(source, "links to folders are not followed; replace the link with the folder itself")
	}
}

// file notes a file that has its place, if it is one that can be read.
func (w *tree) file(root *os.Root, user cluster.User, e fs.DirEntry, f found) {
	info, err := root.Stat(f.rel)
	switch {
	case err != nil && e.Type()&fs.ModeSymlink != 0:
		w.report.ignore(f.source, 1, linkOr(e, err))
	case err != nil:
		w.report.miss(f.source, "cannot be read: "+why(err))
	case !info.Mode().IsRegular():
		w.report.ignore(f.source, 1, "not a regular file")
	case !utf8.ValidString(f.rel):
		w.report.miss(f.source, "the name is not valid UTF-8; rename the file")
	case !w.people[user]:
		w.report.miss(f.source, fmt.Sprintf("there is no user %s: %s", user, cure.AddUserAndAgain.Say(user)))
	default:
		f.Size, f.Made = info.Size(), info.ModTime().UnixMilli()
		w.found = append(w.found, f)
	}
}

// leave tells of something that is not taken; of a folder with how many files.
func (w *tree) leave(root *os.Root, rel, source, reason string) {
	info, err := root.Lstat(rel)
	if err != nil || !info.IsDir() {
		w.report.ignore(source, 1, reason)
		return
	}
	n := 0
	err = fs.WalkDir(root.FS(), rel, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			n++
		}
		return nil // what cannot be read is not taken either way
	})
	if err != nil {
		reason += " (partly unreadable)"
	}
	w.report.ignore(source+"/", n, reason)
}

// maxConverted bounds a document that is read into memory to convert its encoding, in bytes.
const maxConverted = 32 << 20

// open returns the content to import. Documents that a browser could not read are converted to
// UTF-8; every other file is imported byte for byte.
func (f *found) open() (io.ReadCloser, error) {
	if f.Area != Document || f.Size > maxConverted {
		return f.root.Open(f.rel)
	}
	raw, err := f.root.ReadFile(f.rel)
	if !utf8.Valid(raw) || bytes.IndexByte(raw, 0) >= 0 {
		raw = written.UTF8(raw)
	}
	return io.NopCloser(bytes.NewReader(raw)), err
}

// digest reads a file once for its sha256 and its true size.
func (f *found) digest() error {
	r, err := f.open()
	if err != nil {
		return err
	}
	defer r.Close()
	sum := sha256.New()
	if f.Size, err = io.Copy(sum, r); err != nil {
		return err
	}
	f.Ref = cluster.Ref(hex.EncodeToString(sum.Sum(nil)))
	return nil
}

// userdata is the place of what lies in user_data/userNNN. ComfyUI's own folder is
// default/ in it, and was the folder itself in older versions.
func userdata(rel string, folder bool) (area, at, why string) {
	at = rel
	for _, own := range []string{"user", "default"} {
		if at == own && folder {
			return "", "", ""
		}
		at = strings.TrimPrefix(at, own+"/")
	}
	top, _, _ := strings.Cut(at, "/")
	name := path.Base(at)
	switch {
	case name == ".index.json":
		return "", "", "the old system's workflow index, which is no longer used"
	case hidden(name):
		return "", "", "hidden"
	case at == "custom_nodes":
		return "", "", "custom nodes are not imported; install them as node packs (see deploy/guide/packs.md)"
	case top == "workflows" || top == "subgraphs":
		switch {
		case folder:
			return "", "", ""
		case path.Ext(name) != ".json":
			return "", "", "not a workflow (.json) file"
		}
		return Document, at, ""
	case folder:
		return "", "", "not used by ComfyuME"
	case at == "comfy.settings.json":
		return Settings, at, ""
	case at == "user.css":
		return Document, at, ""
	case at == "comfy.templates.json":
		return "", "", "the old system's template list, which is no longer used"
	case strings.HasPrefix(name, "comfyui.db"):
		return "", "", "ComfyUI's internal database, which contains no user files"
	}
	return "", "", "not used by ComfyuME"
}

// media is the place of what lies in outputs/userNNN or inputs/userNNN.
func media(area string) placer {
	return func(rel string, folder bool) (string, string, string) {
		name := path.Base(rel)
		switch {
		case hidden(name):
			return "", "", "hidden"
		case folder && name == "thumbnails":
			return "", "", "thumbnails, which will be regenerated"
		case slices.Contains([]string{"Thumbs.db", "desktop.ini"}, name):
			return "", "", "operating system file"
		case folder:
			return "", "", ""
		}
		return area, rel, ""
	}
}
