// Demo runs a simulated class on one computer: three servers and two GPU machines as real agent
// processes on loopback, and twenty scripted test accounts. Single keys stop and restart machines.
// At the end it checks that every accepted job finished once or failed as scripted.
//
// It needs no privileges, and keeps all its data in one temporary folder, which it removes.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// maxMinutes bounds the disk space that a demo uses, because sketch's videos are uncompressed.
const maxMinutes = 120

func main() {
	agent := flag.String("agent", "bin/comfyume-agent", "the agent binary")
	minutes := flag.Int("minutes", 15, "how long the class lasts")
	flag.Parse()
	if *minutes < 1 || *minutes > maxMinutes || flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "Usage: make demo [DEMO_MINUTES=N], where N is from 1 to %d.\n", maxMinutes)
		os.Exit(2)
	}
	err := runInTerminal(config{
		agent: *agent, length: time.Duration(*minutes) * time.Minute, timeout: 5 * time.Minute,
		pace: pace{render: 10 * time.Second, think: 20 * time.Second, width: 320, height: 180},
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "The demo failed:", err)
		os.Exit(1)
	}
}

// runInTerminal runs the demo until it ends, the user quits or the terminal closes.
func runInTerminal(cfg config) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	// By default, writing to a closed pipe would end the process before it has cleaned up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, quit := context.WithCancel(ctx)
	defer quit()

	screen, err := openConsole(os.Stdin, os.Stdout, quit)
	if err != nil {
		return err
	}
	_, err = run(ctx, cfg, screen)
	return errors.Join(err, screen.close())
}
