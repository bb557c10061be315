package sandbox

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// The ids of users that programs get for themselves. They have no names, so nobody
// has to make them: the system of most machines gives nothing in this range to
// anybody (systemd's UIDS-GIDS), and it is below the 65536 that containers have.
const (
	firstUser = 60706
	lastUser  = 61183
)

// reserved reports whether a user can be a program's own. Whatever runs as one may
// be ended, so nothing else may pass here.
func reserved(id uint32) bool { return id >= firstUser && id <= lastUser }

// User is an OS user that a program runs as. nil is this agent's own.
type User struct {
	Name   string // "" = it has none
	uid    uint32
	gid    uint32
	groups []uint32
	own    bool        // only one program runs as it
	tells  func() bool // whether the system shows who listens on a port; checked on first use, which is slow
	hold   io.Closer   // keeps other agents of this machine from it
}

// Users finds a user for each program.
type Users struct {
	// Each says that every program has one of its own.
	Each  bool
	named *User // all share it; nil without Each: this agent's own user
}

// Name is the user that the programs share, "" with Each.
func (u Users) Name() string {
	switch {
	case u.Each:
		return ""
	case u.named != nil:
		return u.named.Name
	}
	if me, err := user.Current(); err == nil {
		return me.Username
	}
	return strconv.Itoa(os.Geteuid())
}

// Ours reports whether the programs run as this agent's own user.
func (u Users) Ours() bool { return !u.Each && u.named == nil }

// FindUsers chooses for "": a user for each program if this agent may give them
// away, else the agent's own. A name is one for all.
func FindUsers(name string) (Users, error) {
	free := maySwitch()
	if name == "" {
		switch {
		case free && canOwn:
			return Users{Each: true}, nil
		case !free: // in some containers root may not either
			return Users{}, nil
		}
		name = "nobody" // not root, for foreign code
	}
	u, err := named(name)
	if err != nil {
		return Users{}, fmt.Errorf("there is no user %q on this machine: check --comfyui-user", name)
	}
	if int(u.uid) == os.Geteuid() {
		return Users{}, nil
	}
	if !free {
		return Users{}, fmt.Errorf("--comfyui-user=%s: the agent must run as root to start ComfyUI as another user", name)
	}
	return Users{named: u}, nil
}

// named looks a user up, with all groups.
func named(name string) (*User, error) {
	found, err := user.Lookup(name)
	if err != nil {
		return nil, err
	}
	groups, err := found.GroupIds()
	if err != nil {
		return nil, err
	}
	u := &User{Name: name}
	for i, id := range append([]string{found.Uid, found.Gid}, groups...) {
		n, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return nil, err
		}
		switch i {
		case 0:
			u.uid = uint32(n)
		case 1:
			u.gid = uint32(n)
		default:
			u.groups = append(u.groups, uint32(n))
		}
	}
	return u, nil
}

// For is the user of the program whose folder is home: the same at every start, as
// far as nobody else has it. Release gives it back.
func (u Users) For(home string) (*User, error) {
	if !u.Each {
		return u.named, nil
	}
	const all = lastUser - firstUser + 1
	h := fnv.New32a()
	_, _ = io.WriteString(h, home) // never fails
	for i := range uint32(all) {
		id := firstUser + (h.Sum32()%all+i)%all
		if taken(id) {
			continue
		}
		if hold, err := reserve(id); err == nil {
			return &User{uid: id, gid: id, groups: gpuGroups("/dev"), own: true, tells: sync.OnceValue(tellsListeners), hold: hold}, nil
		}
	}
	return nil, errors.New("all sandbox user IDs are in use: specify a user with --comfyui-user")
}

// Release lets others have the user.
func (u *User) Release() {
	if u != nil && u.hold != nil {
		_ = u.hold.Close() // it is only ours
	}
}

// taken reports whether somebody has made a user or group with this id after all.
func taken(id uint32) bool {
	text := strconv.FormatUint(uint64(id), 10)
	if _, err := user.LookupId(text); err == nil {
		return true
	}
	if _, err := user.LookupGroupId(text); err == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) // a directory on the network may be gone
	defer cancel()
	return exec.CommandContext(ctx, "getent", "passwd", text).Run() == nil
}

// gpuGroups are those that a GPU's devices belong to, where not everybody may use them.
func gpuGroups(dev string) (out []uint32) {
	for _, pattern := range []string{"nvidia*", "nvidia-caps/*", "dri/*", "kfd"} {
		found, _ := filepath.Glob(filepath.Join(dev, pattern)) // the patterns are well
		for _, path := range found {
			info, err := os.Stat(path)
			if err != nil || info.IsDir() || info.Mode().Perm()&0o006 == 0o006 {
				continue
			}
			if s, ok := info.Sys().(*syscall.Stat_t); ok && s.Gid != 0 && !slices.Contains(out, s.Gid) {
				out = append(out, s.Gid)
			}
		}
	}
	return out
}

// IDs returns the user's numeric IDs. A nil User has those of this process.
func (u *User) IDs() (uid, gid int) {
	if u == nil {
		return os.Geteuid(), os.Getegid()
	}
	return int(u.uid), int(u.gid)
}

// Exclusive reports whether only one program runs as this user.
func (u *User) Exclusive() bool { return u.alone() != 0 }

// alone is the user's id if all that runs as it is one program's, else 0.
func (u *User) alone() uint32 {
	if u != nil && u.own {
		return u.uid
	}
	return 0
}

// enter writes the user into a guard's order.
func (u *User) enter(o *order) {
	if u != nil {
		o.Other, o.Own, o.UID, o.GID, o.Groups = true, u.own, u.uid, u.gid, u.groups
	}
}

// Own gives a folder to the user, with what an earlier user of it left in it. A
// link is never followed: foreign code may have put it there, to be given what it
// leads to.
func (u *User) Own(dir string) error {
	if u == nil {
		return nil
	}
	before, err := ownerOf(dir)
	if err != nil {
		return err
	}
	if before != u.uid {
		if err := u.inherit(dir, before); err != nil {
			return fmt.Errorf("could not change the owner of the files in %s to the ComfyUI user: %w", dir, err)
		}
	}
	if err := os.Lchown(dir, int(u.uid), int(u.gid)); err != nil {
		return fmt.Errorf("could not change the owner of %s to the ComfyUI user: %w", dir, err)
	}
	return nil
}

// inherit gives all to the user that belonged to the one before.
func (u *User) inherit(dir string, before uint32) error {
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if s, ok := info.Sys().(*syscall.Stat_t); !ok || s.Uid != before {
			return nil
		}
		return root.Lchown(path, int(u.uid), int(u.gid))
	})
}

// MayWrite reports whether programs can change what is in a folder that is not
// theirs. For this agent's own user that is not asked: see Ours.
func (u Users) MayWrite(dir string) bool {
	return u.typical().mayWrite(dir)
}

func (u *User) mayWrite(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok || u == nil {
		return false
	}
	mode := info.Mode().Perm()
	switch {
	case s.Uid == u.uid:
		return mode&0o200 != 0
	case s.Gid == u.gid || slices.Contains(u.groups, s.Gid):
		return mode&0o020 != 0
	}
	return mode&0o002 != 0
}

// ownerOf is who a file belongs to.
func ownerOf(path string) (uint32, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return 0, err
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, fmt.Errorf("cannot determine the owner of %s", path)
	}
	return s.Uid, nil
}
