package site

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/folder"
)

// The agents that run as one OS user on one machine leave their state folders where each
// command of that user looks: a person who typed `make run` has named no folder.

// registers are the folders in which they do, the usual one first: a shell may know the
// user's runtime folder when a service does not.
func registers() (out []string) {
	for _, dir := range []string{os.Getenv("XDG_RUNTIME_DIR"), fmt.Sprintf("/run/user/%d", os.Getuid())} {
		if info, err := os.Stat(dir); err == nil && info.IsDir() && filepath.IsAbs(dir) {
			out = append(out, filepath.Join(dir, "comfyume-agents"))
		}
	}
	return append(slices.Compact(out), filepath.Join(os.TempDir(), fmt.Sprintf("comfyume-agents-%d", os.Getuid())))
}

// private reports whether a folder is this user's alone: in a folder of everybody's
// somebody else could have made it, to have commands ask an agent of theirs.
func private(dir string) bool {
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() || info.Mode().Perm()&0o077 != 0 {
		return false
	}
	sys, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(sys.Uid) == os.Getuid()
}

// Register leaves word of a state folder; forget takes it back.
func Register(stateDir string) (forget func() error, err error) {
	sum := sha256.Sum256([]byte(stateDir))
	for _, dir := range registers() {
		if e := os.Mkdir(dir, 0o700); e != nil && !errors.Is(e, fs.ErrExist) || !private(dir) {
			err = errors.Join(err, fmt.Errorf("cannot use %s: %w", dir, errors.Join(e, fs.ErrPermission)))
			continue
		}
		path := filepath.Join(dir, hex.EncodeToString(sum[:8]))
		if err := folder.Write(path, []byte(stateDir+"\n")); err != nil {
			return nil, err
		}
		return func() error {
			if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		}, nil
	}
	return nil, err
}

// Running lists the state folders of this user's agents that answer on this machine,
// the one that was started last first.
func Running() (stateDirs []string) {
	type entry struct {
		dir string
		at  time.Time
	}
	var all []entry
	for _, dir := range registers() {
		if !private(dir) {
			continue
		}
		files, err := os.ReadDir(dir)
		if err != nil {
			continue
		}
		for _, f := range files {
			raw, err := os.ReadFile(filepath.Join(dir, f.Name()))
			info, errInfo := f.Info()
			if state := strings.TrimSpace(string(raw)); err == nil && errInfo == nil && Listens(state) {
				all = append(all, entry{state, info.ModTime()})
			}
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return b.at.Compare(a.at) })
	for _, e := range all {
		if !slices.Contains(stateDirs, e.dir) {
			stateDirs = append(stateDirs, e.dir)
		}
	}
	return stateDirs
}

// Listens reports whether an agent listens for commands with this state folder: one that
// was killed leaves its address behind.
func Listens(stateDir string) bool {
	raw, err := os.ReadFile(filepath.Join(stateDir, AddressFile))
	if err != nil {
		return false
	}
	conn, err := net.DialTimeout("tcp", strings.TrimSpace(string(raw)), time.Second)
	if err != nil {
		return false
	}
	return conn.Close() == nil
}
