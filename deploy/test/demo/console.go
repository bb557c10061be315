package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"unicode"

	"golang.org/x/term"
)

const (
	ctrlC     = 3
	clearLine = "\r\x1b[K"
)

// A console reads single keys and prints messages above a status line. Only one goroutine may print.
type console struct {
	keys chan rune // never closed: the demo continues after the end of its input
	quit func()    // called for q, Ctrl+C or a failed write

	in, out  *os.File
	saved    *term.State // nil unless the input is a terminal
	terminal bool        // whether the output is one
}

// openConsole puts a terminal into raw mode until close is called. Any other input is read as it is.
func openConsole(in, out *os.File, quit func()) (*console, error) {
	c := &console{keys: make(chan rune, 16), quit: quit, in: in, out: out, terminal: term.IsTerminal(int(out.Fd()))}
	if term.IsTerminal(int(in.Fd())) {
		var err error
		if c.saved, err = term.MakeRaw(int(in.Fd())); err != nil {
			return nil, fmt.Errorf("set up the terminal: %w", err)
		}
	}
	go c.readKeys() // A read from a terminal can't be interrupted, so nothing waits for it.
	return c, nil
}

func (c *console) readKeys() {
	for input := bufio.NewReader(c.in); ; {
		key, _, err := input.ReadRune()
		if err != nil {
			return
		}
		if key = unicode.ToLower(key); key == 'q' || key == ctrlC {
			c.quit()
			return
		}
		select {
		case c.keys <- key:
		default: // A held key must not block Ctrl+C.
		}
	}
}

// close restores the terminal, unless it has been closed.
func (c *console) close() error {
	if c.saved == nil {
		return nil
	}
	if err := term.Restore(int(c.in.Fd()), c.saved); err != nil && !errors.Is(err, syscall.EIO) {
		return fmt.Errorf("restore the terminal: %w", err)
	}
	return nil
}

// printf prints a message and a newline in place of the status line.
func (c *console) printf(format string, args ...any) {
	text := fmt.Sprintf(format+"\n", args...)
	if c.saved != nil {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	c.setStatus("")
	c.write(text)
}

// setStatus replaces the status line, which only a terminal shows.
func (c *console) setStatus(line string) {
	if !c.terminal {
		return
	}
	if width, _, err := term.GetSize(int(c.out.Fd())); err == nil && width > 0 {
		line = line[:min(len(line), width-1)] // A line that wraps can't be erased.
	}
	c.write(clearLine + line)
}

func (c *console) write(text string) {
	if _, err := io.WriteString(c.out, text); err != nil {
		c.quit()
	}
}
