package names

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"strings"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/private"
)

// Rooms names the folders in which people's files lie at a ComfyUI that others
// use as well. A name cannot be guessed from its owner's, since nodes can put
// paths together while they run, where nobody sees them:
//
//	gw-files/<room>/in/        inputs, by digest, and sets of them
//	gw-files/<room>/saved/     datasets, which a later job reads; likewise in loras/ and the like
//	gw-files/<prompt>/out/     results
//
// No file lies directly in a room, or beside the rooms: some nodes read a folder
// and those in it.
type Rooms struct {
	key      []byte
	worker   cluster.WorkerID
	archived func(cluster.User) int // may be nil
}

// NewRooms makes them of a key; without one they are new each time.
func NewRooms(key []byte, worker cluster.WorkerID) Rooms {
	if len(key) == 0 {
		key = make([]byte, sha256.Size)
		_, _ = rand.Read(key) // never fails: it ends the process instead
	}
	return Rooms{key: key, worker: worker}
}

// WithArchives gives a username new folders each time it is archived with a course, so that the
// next person with that name starts empty. archived returns how often that has happened.
func (r Rooms) WithArchives(archived func(cluster.User) int) Rooms {
	r.archived = archived
	return r
}

func (r Rooms) timesArchived(u cluster.User) int {
	if r.archived == nil {
		return 0
	}
	return r.archived(u)
}

// account tells apart the people who have had one username. The first is the bare username.
func account(u cluster.User, timesArchived int) string {
	if timesArchived == 0 {
		return string(u)
	}
	return fmt.Sprintf("%s/%d", u, timesArchived)
}

// results is the folder of what a prompt makes. The same one again finds its results there, and
// ComfyUI does not save them twice; any other has a folder of its own, also at another ComfyUI,
// which may write to the same disk.
func (r Rooms) results(u cluster.User, prompt []byte, inputs []jobs.Input) string {
	mac := hmac.New(sha256.New, r.key)
	fmt.Fprintf(mac, "%q %q %q", r.worker, account(u, r.timesArchived(u)), prompt)
	for _, in := range inputs {
		fmt.Fprintf(mac, " %q %s", in.Value, in.Ref)
	}
	return path.Join(private.Folder, uuid.Must(uuid.FromBytes(mac.Sum(nil)[:16])).String(), "out")
}

// of is a user's room. The owner stands in it for whoever looks at the disk.
func (r Rooms) of(u cluster.User) string { return r.after(u, r.timesArchived(u)) }

func (r Rooms) after(u cluster.User, timesArchived int) string {
	mac := hmac.New(sha256.New, r.key)
	mac.Write([]byte(account(u, timesArchived)))
	return hex.EncodeToString(mac.Sum(nil)[:12]) + "-" + string(u)
}

// InputFolders is a glob pattern for all users' input folders, below ComfyUI's own.
const InputFolders = private.Folder + "/*/in"

func (r Rooms) inputs(u cluster.User) string { return path.Join(private.Folder, r.of(u), "in") }

// Saved is the folder, below one of ComfyUI's, of what stays there for a user's later jobs.
func (r Rooms) Saved(u cluster.User) string { return path.Join(private.Folder, r.of(u), "saved") }

// Whose reads what a ComfyUI lists as "gw-files/<room>/saved/name", perhaps below
// another folder. ok is false for all that no user of this key has saved.
func (r Rooms) Whose(listed string) (u cluster.User, name string, ok bool) {
	u, before, room, name, ok := splitSaved(listed)
	if !ok || room != r.of(u) {
		return "", "", false
	}
	return u, before + private.PlainName(r.Saved(u), name), true
}

// Archived reports whether a listed file was saved by someone who has since been archived.
func (r Rooms) Archived(listed string) bool {
	u, _, room, _, ok := splitSaved(listed)
	if !ok {
		return false
	}
	for earlier := range r.timesArchived(u) {
		if room == r.after(u, earlier) {
			return true
		}
	}
	return false
}

// splitSaved splits "BEFORE/gw-files/ROOM/saved/NAME". It does not verify the room.
func splitSaved(listed string) (u cluster.User, before, room, name string, ok bool) {
	before, rest, found := strings.Cut(strings.ReplaceAll(listed, `\`, "/"), private.Folder+"/")
	room, name, saved := strings.Cut(rest, "/saved/")
	_, owner, _ := strings.Cut(room, "-")
	u = cluster.User(owner)
	return u, before, room, name, found && saved && name != "" && u.Valid()
}
