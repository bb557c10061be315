package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Conceal hides from other processes what this one was started with: everybody on
// a machine may read its arguments, and whoever runs as its user the environment,
// where passwords come in. What os.Args and os.Environ say stays; so do the names of
// keys, and the values of those that foreign code gets anyway. From then on processes
// of its own user cannot look into its memory either.
func Conceal() error {
	if !prepared.Load() {
		return errUnprepared
	}
	raw, err := os.ReadFile("/proc/self/stat")
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(raw), ") ")
	f := strings.Fields(rest)
	if len(f) < 49 {
		return errors.New("the kernel did not report the location of the process arguments")
	}
	var at [4]int64 // where arguments and environment begin and end: fields 48 to 51 of proc_pid_stat(5)
	for i := range at {
		if at[i], err = strconv.ParseInt(f[45+i], 10, 64); err != nil {
			return err
		}
	}
	mem, err := os.OpenFile("/proc/self/mem", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer mem.Close()
	for i, blank := range []func([]byte){blankAddresses, blankSecrets} {
		text := make([]byte, at[2*i+1]-at[2*i])
		if _, err := mem.ReadAt(text, at[2*i]); err != nil {
			return fmt.Errorf("could not read the process arguments and environment: %w", err)
		}
		blank(text)
		if _, err := mem.WriteAt(text, at[2*i]); err != nil {
			return fmt.Errorf("could not hide the process arguments and environment: %w", err)
		}
	}
	return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
}

// blankAddresses hides who signs in at the addresses among arguments.
func blankAddresses(args []byte) {
	for _, m := range signIn.FindAllIndex(args, -1) {
		fill(args[m[0]+2 : m[1]-1])
	}
}

// blankSecrets hides the values of an environment that no program would get.
func blankSecrets(env []byte) {
	for kv := range bytes.SplitSeq(env, []byte{0}) {
		if _, value, ok := bytes.Cut(kv, []byte("=")); ok && len(Environment([]string{string(kv)}, nil)) == 0 {
			fill(value)
		}
	}
}

func fill(b []byte) {
	for i := range b {
		b[i] = 'x'
	}
}
