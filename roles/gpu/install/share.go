package install

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/klauspost/compress/zstd"
)

// Marker is the file by which a share is told from its empty mount point, and one volume from another.
const Marker = ".comfyume-share"

// Mounted returns the mark of a share, "" if it has none yet. One without a Marker must be another file
// system than the root's.
func Mounted(share string) (mark string, err error) {
	if f, err := os.Open(filepath.Join(share, Marker)); err == nil {
		defer f.Close()
		raw, err := io.ReadAll(io.LimitReader(f, 16))
		return string(raw), err
	}
	var its, root syscall.Stat_t
	if syscall.Stat(share, &its) != nil || syscall.Stat("/", &root) != nil || its.Dev == root.Dev {
		return "", fmt.Errorf("nothing is mounted at %s", share)
	}
	return "", nil
}

// Unwritable reports whether an error is that of a read-only volume, or of one that squashes root.
func Unwritable(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// Mark is Mounted, and gives a share that has none its mark. A share whose top folder the agent cannot
// write to is usable without one.
func Mark(share string) (string, error) {
	mark, err := Mounted(share)
	if err != nil || mark != "" {
		return mark, err
	}
	// If several machines start together, each appends a mark and all read the first.
	f, err := os.OpenFile(filepath.Join(share, Marker), os.O_WRONLY|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, 0o644)
	if Unwritable(err) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	_, err = f.WriteString(rand.Text()[:16])
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	return Mounted(share)
}

// archive is where a folder is kept for machines like this one.
func (in *Installer) archive(dir string) string {
	system, _ := os.ReadFile("/etc/os-release") // a Mac has none
	alike := sha256.Sum256(fmt.Append(system, dir, in.Source, in.Python, in.Torch, runtime.GOOS, runtime.GOARCH))
	return filepath.Join(in.Share, "software", fmt.Sprintf("%s-%.4x.tar.zst", filepath.Base(dir), alike))
}

// Publish leaves a finished folder on the share, unless it is there or there is no share.
func (in *Installer) Publish(ctx context.Context, dir string) error {
	to := in.archive(dir)
	if exists(to) || in.Share == "" {
		return nil
	}
	if _, err := Mounted(in.Share); err != nil {
		return err
	}
	removeParts(to, time.Now().Add(-5*time.Minute)) // Another machine may be writing a newer one.
	if !folder.HasRoom(in.Share, treeSize(dir)) {
		return errors.New("the shared volume is nearly full")
	}
	_ = os.Mkdir(filepath.Dir(to), 0o755) // else the file is refused
	f, err := os.CreateTemp(filepath.Dir(to), filepath.Base(to)+".*.part")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	z, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1)) // jobs run meanwhile
	if err != nil {
		return err
	}
	tar := exec.CommandContext(ctx, "tar", "-cf", "-", "-C", dir, "--exclude="+whole, ".")
	tar.Stdout = z
	if err := errors.Join(ignoreChangedFiles(tar.Run()), z.Close(), f.Sync()); err != nil {
		return fmt.Errorf("could not archive %s: %w", dir, err)
	}
	if !exists(to) { // Another machine may have finished first, and a third may be reading its file.
		err = os.Rename(f.Name(), to)
	}
	if !exists(to) {
		return err
	}
	removeParts(to, time.Now().Add(time.Hour))
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// removeParts removes the unfinished copies of an archive that were last written before a time.
func removeParts(archive string, before time.Time) {
	parts, _ := filepath.Glob(archive + ".*.part") // A failure only wastes space.
	for _, part := range parts {
		if info, err := os.Lstat(part); err == nil && info.ModTime().Before(before) {
			_ = os.Remove(part)
		}
	}
}

// treeSize adds up the readable files below dir.
func treeSize(dir string) (size int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error { // The function never fails.
		if err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}

// ignoreChangedFiles drops GNU tar's exit status 1, which means that the archive is complete but a
// file changed while it was read. A running ComfyUI writes bytecode into its folder, and installing
// another version adds hard links to the same libraries. Other tars use 1 for real errors.
func ignoreChangedFiles(err error) error {
	var exit *exec.ExitError
	if runtime.GOOS == "linux" && errors.As(err, &exit) && exit.ExitCode() == 1 {
		return nil
	}
	return err
}

var errNoArchive = errors.New("the shared volume has no archive of this installation")

// unpack fills a folder from the share. After an error it is to be made anew.
func (in *Installer) unpack(ctx context.Context, dir string, tell Tell) ([]string, error) {
	if in.Share == "" {
		return nil, errNoArchive
	}
	f, err := os.OpenFile(in.archive(dir), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoArchive
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var st syscall.Stat_t // ComfyUI's user, and so a pack, may be able to write to the share
	if syscall.Fstat(int(f.Fd()), &st) != nil || int(st.Uid) != os.Geteuid() || st.Mode&0o022 != 0 {
		return nil, fmt.Errorf("ignoring %s: it is owned or writable by another user", f.Name())
	}
	tell(operations.Unpack)
	z, err := zstd.NewReader(f)
	if err != nil {
		return nil, err
	}
	defer z.Close()
	if err := empty(dir); err != nil {
		return nil, err
	}
	tar := exec.CommandContext(ctx, "tar", "-xpf", "-", "-C", dir)
	tar.Stdin = struct{ io.Reader }{z}
	var complaints tail
	tar.Stderr = &complaints
	if err = tar.Run(); err != nil {
		err = fmt.Errorf("tar: %w: %s", err, strings.Join(Last(string(complaints.kept)), "; "))
	}
	if _, damaged := io.Copy(io.Discard, tar.Stdin); damaged != nil { // its checksum comes last
		return nil, errors.Join(damaged, os.Remove(f.Name()))
	}
	_, noPython := os.Stat(PythonOf(dir))
	return []string{"# unpacked from " + f.Name()}, errors.Join(err, noPython)
}
