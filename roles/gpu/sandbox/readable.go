package sandbox

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// CheckRead reads from a file, or opens a folder, with the permissions that a program would have, so
// parent folders, ACLs and a file server's own rules all count. If the program would be refused, the
// error matches fs.ErrPermission. Where programs run as this process's user, it reads as that user.
func (u Users) CheckRead(path string) error {
	user := u.typical()
	if user == nil {
		return readFirstByte(path)
	}
	return user.checkRead(path)
}

// typical returns a user with the permissions that every program has, or nil for this process's own.
func (u Users) typical() *User {
	if u.Each {
		return &User{uid: firstUser, gid: firstUser, groups: gpuGroups("/dev")}
	}
	return u.named
}

func readFirstByte(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // A named pipe must not block.
	if err != nil {
		return err
	}
	if _, err = f.Read(make([]byte, 1)); errors.Is(err, io.EOF) || errors.Is(err, syscall.EISDIR) {
		err = nil
	}
	return errors.Join(err, f.Close())
}
