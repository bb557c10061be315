package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/ahelme/comfyume/deploy/test/chaos/world"
)

const keyHelp = `  l  Stop the leader        r  Restart stopped machines    f  Finish and check every job
  g  Stop a GPU machine     n  New sign-in links           q  Quit now (or Ctrl+C)
`

type config struct {
	agent   string        // the path of the binary
	length  time.Duration // of the class
	timeout time.Duration // for each step of starting, finishing or obeying a key
	pace    pace
}

// A demo connects the console to a running workshop and its class.
type demo struct {
	config
	screen   *console
	workshop *workshop
	class    *class
	password string // of every account
	leader   string // as last announced
}

// run starts the workshop, holds the class, and removes everything again. It returns the outcome of
// the jobs, which is empty if ctx was cancelled first. Cancellation is not an error.
func run(ctx context.Context, cfg config, screen *console) (result tally, err error) {
	if _, err := exec.LookPath(cfg.agent); err != nil {
		return tally{}, fmt.Errorf("find the agent (make builds it): %w", err)
	}
	screen.printf("ComfyuME demo: a SIMULATED class. The servers are real processes, but the participants\nare scripts, and the GPUs draw simple shapes without an AI model. Nothing is rented.\n")
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		screen.printf("Install ffmpeg to see video thumbnails and to render a cut.")
	}
	dir, err := os.MkdirTemp("", "comfyume-demo-")
	if err != nil {
		return tally{}, fmt.Errorf("create the demo's folder: %w", err)
	}
	defer func() {
		// A killed agent's ffmpeg may still be writing there.
		removal := world.Until(context.WithoutCancel(ctx), 30*time.Second, "the demo's folder is removed", func(context.Context) error { return os.RemoveAll(dir) })
		if removal == nil {
			screen.printf("The demo has stopped, and its data has been deleted.")
		}
		err = errors.Join(err, removal)
	}()

	d := &demo{config: cfg, screen: screen, password: strings.ToLower(rand.Text()[:16])}
	if d.workshop, err = newWorkshop(cfg, dir, d.password); err != nil {
		return tally{}, err
	}
	screen.printf("Starting three servers and two GPU machines in %s…", dir)
	result, err = d.holdClass(ctx)
	if ctx.Err() != nil {
		result, err = tally{}, nil
	}
	return result, errors.Join(err, d.workshop.Close())
}

func (d *demo) holdClass(ctx context.Context) (tally, error) {
	if err := d.workshop.start(ctx); err != nil {
		return tally{}, err
	}
	d.screen.printf("Signing in twenty test accounts…")
	d.class = startClass(ctx, d.workshop.gateway.Door(), d.password, d.config)
	defer d.class.close()
	if err := d.printLinks(ctx); err != nil {
		return tally{}, err
	}
	if err := d.interact(ctx); err != nil {
		return tally{}, err
	}
	return d.finish(ctx)
}

// interact obeys keys and updates the status line until the class is over.
func (d *demo) interact(ctx context.Context) error {
	end := time.Now().Add(d.length)
	d.screen.printf("The class ends at %s. Some jobs fail on purpose.", end.Format("15:04"))
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for time.Now().Before(end) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case key := <-d.screen.keys:
			if key == 'f' {
				return nil
			}
			if err := d.obey(ctx, key); err != nil && ctx.Err() == nil {
				d.screen.printf("That didn't work: %v", err)
			}
		case <-tick.C:
			if err := d.workshop.crashed(); err != nil {
				return err
			}
			d.showStatus(ctx)
		}
	}
	return nil
}

func (d *demo) obey(ctx context.Context, key rune) error {
	var action func(context.Context) (string, error)
	switch key {
	case 'l':
		action = d.workshop.stopLeader
	case 'g':
		action = d.workshop.stopGPU
	case 'r':
		action = d.workshop.restart
	case 'n':
		return d.printLinks(ctx)
	case '?', 'h':
		d.screen.printf("%s", keyHelp)
		return nil
	default:
		return nil
	}
	d.screen.setStatus("Working...")
	message, err := action(ctx)
	if err == nil {
		d.screen.printf("%s", message)
	}
	return err
}

func (d *demo) printLinks(ctx context.Context) error {
	instructor, err := d.workshop.signInLink(ctx, world.Instructor)
	if err != nil {
		return err
	}
	participant, err := d.workshop.signInLink(ctx, guest)
	if err != nil {
		return err
	}
	d.screen.printf("\n  Instructor   %s\n  Participant  %s\n", instructor, participant)
	d.screen.printf("Each link works once. You can also sign in at %s/login\nas %s, %s, or test01 to test%d, with the password %s\n",
		d.workshop.gateway.Door(), world.Instructor, guest, classSize, d.password)
	d.screen.printf("%s", keyHelp)
	return nil
}

// showStatus updates the status line, and announces a new leader.
func (d *demo) showStatus(ctx context.Context) {
	view, err := d.workshop.status(ctx)
	if err != nil {
		d.screen.setStatus("Simulated | waiting for " + d.workshop.gateway.Name)
		return
	}
	leader := "electing a leader"
	// A follower names a killed leader until its timeout passes.
	if node := d.workshop.Node(view.Head.Leader); node != nil && node.Launched() {
		if d.leader != "" && node.Name != d.leader {
			d.screen.printf("%s is now the leader.", node.Name)
		}
		d.leader, leader = node.Name, node.Name+" leads"
	}
	n := view.Counts
	d.screen.setStatus(fmt.Sprintf("Simulated | %s | %d waiting, %d running, %d done, %d failed | ? for keys", leader, n.Waiting, n.Running, n.Done, n.Failed))
}

// finish lets the queue empty, and checks every job that the test accounts queued.
func (d *demo) finish(ctx context.Context) (tally, error) {
	d.screen.printf("The class is over. Waiting for the remaining jobs; press q to skip the check.")
	if _, err := d.workshop.restart(ctx); err != nil {
		return tally{}, err
	}
	drained := d.class.dismiss()
	deadline := time.After(d.timeout)
	for waiting := true; waiting; {
		select {
		case <-ctx.Done():
			return tally{}, ctx.Err()
		case <-drained:
			waiting = false
		case <-deadline:
			d.screen.printf("The queue isn't empty yet. It may be paused.")
			waiting = false
		case <-time.After(time.Second):
			d.showStatus(ctx)
		}
	}
	d.class.close()
	result, err := audit(ctx, d.workshop, d.class)
	if err != nil {
		return tally{}, err
	}
	d.screen.printf("%s", result)
	return result, errors.Join(result.err(), d.workshop.crashed())
}
