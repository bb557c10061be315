package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/chaos/world"
)

const courseTitle = "Simulated class"

// A workshop is the demo's five agents. Only the first server has a gateway, and it is never
// stopped, so the printed links and open pages keep working.
type workshop struct {
	*world.World
	config
	gateway *world.Node
}

func newWorkshop(cfg config, dir, password string) (*workshop, error) {
	users := map[string]string{}
	for _, name := range usernames() {
		users[name] = password
	}
	// The empty variables hide a real workshop's settings, which the user's shell may have.
	env := []string{
		"TMPDIR=" + dir, "ADMIN_PASSWORD=" + password, "ADMIN_PASSWORD_FILE=", "DOMAIN=", "SSL_CERT_PATH=", "SSL_KEY_PATH=",
		"R2_ACCESS_KEY_ID=", "R2_SECRET_ACCESS_KEY=", "HF_TOKEN=", "CIVITAI_TOKEN=",
	}
	nodes, err := world.New(world.Config{Root: dir, Binary: cfg.agent, Users: users, Env: env})
	if err != nil {
		return nil, err
	}
	const voter, logLevel = "--voter=always", "--log-level=info" // A Mac doesn't vote by default.
	for _, options := range []world.Options{
		{Name: "server-1", Roles: "gateway,queue", Args: []string{voter, logLevel, "--node-docs=false"}},
		{Name: "server-2", Roles: "queue", Args: []string{voter, logLevel}},
		{Name: "server-3", Roles: "queue", Args: []string{voter, logLevel}},
		{Name: "gpu-1", Roles: "gpu", Args: []string{logLevel}},
		{Name: "gpu-2", Roles: "gpu", Args: []string{logLevel}},
	} {
		if _, err := nodes.Add(options); err != nil {
			return nil, err
		}
	}
	return &workshop{World: nodes, config: cfg, gateway: nodes.Nodes()[0]}, nil
}

// start launches the agents, waits until they are ready, and prepares the course.
func (w *workshop) start(ctx context.Context) error {
	// The GPUs are numbered in the order in which they join, which should match their machines' names.
	gpus := w.Those("gpu")
	for i, nodes := range [][]*world.Node{append(w.Those("queue"), gpus[0]), gpus[1:]} {
		if err := w.Start(nodes...); err != nil {
			return err
		}
		err := w.await(ctx, "the workshop is ready", func(ctx context.Context) error {
			view, err := w.status(ctx)
			if err != nil {
				return err
			}
			idle := slices.DeleteFunc(view.Workers, func(gpu status.Worker) bool { return gpu.State != "idle" })
			if !view.Head.Ready || view.Head.Voters != 3 || len(idle) <= i {
				return fmt.Errorf("ready: %t, voters: %d, idle GPUs: %d", view.Head.Ready, view.Head.Voters, len(idle))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	additions, err := demoTemplates(w.pace.render)
	if err != nil {
		return err
	}
	for _, addition := range additions {
		if err := w.post(ctx, "/api/templates/add", addition, nil); err != nil {
			return err
		}
	}
	if err := w.post(ctx, "/api/course", map[string]string{"title": courseTitle}, nil); err != nil {
		return err
	}
	const notice = "This class is simulated. The test accounts are scripts, and the videos are made without an AI model."
	if err := w.post(ctx, "/api/act", map[string]string{"verb": "say", "text": notice}, nil); err != nil {
		return err
	}
	_, err = w.stoppableLeader(ctx)
	return err
}

// await repeats an attempt until it succeeds, an agent crashes or the timeout passes.
func (w *workshop) await(ctx context.Context, goal string, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	for {
		err := attempt(ctx)
		if err == nil {
			return nil
		}
		if crash := w.crashed(); crash != nil {
			return crash
		}
		if !sleep(ctx, 250*time.Millisecond) {
			return fmt.Errorf("wait until %s: %w", goal, err)
		}
	}
}

// crashed returns an error if an agent has exited by itself. It quotes the log, which is about to be deleted.
func (w *workshop) crashed() error {
	ended := w.Ended()
	if len(ended) == 0 {
		return nil
	}
	name, _, _ := strings.Cut(ended[0], ":")
	log, err := os.ReadFile(w.Node(name).LogPath())
	return errors.Join(fmt.Errorf("%s. Its log ends with:\n%s", ended[0], log[max(0, len(log)-2000):]), err)
}

func (w *workshop) status(ctx context.Context) (status.View, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var view status.View
	err := w.gateway.Ask(ctx, http.MethodGet, "/api/status", nil, &view)
	return view, err
}

// post calls the admin API, and tries again unless the request itself was refused.
func (w *workshop) post(ctx context.Context, path string, request, response any) error {
	var refusal error
	err := w.await(ctx, path+" succeeds", func(ctx context.Context) error {
		err := w.gateway.Ask(ctx, http.MethodPost, path, request, response)
		if refused, ok := errors.AsType[*world.Refused](err); ok && refused.Status < http.StatusInternalServerError {
			refusal = fmt.Errorf("POST %s: %w", path, err)
			return nil
		}
		return err
	})
	return errors.Join(err, refusal)
}

func (w *workshop) signInLink(ctx context.Context, user string) (string, error) {
	var link struct{ URL string }
	err := w.post(ctx, "/api/users/"+user+"/link", nil, &link)
	return link.URL, err
}

// stoppableLeader returns the leader, after moving the leadership away from the gateway if necessary.
func (w *workshop) stoppableLeader(ctx context.Context) (leader *world.Node, err error) {
	err = w.await(ctx, "another server than "+w.gateway.Name+" leads", func(ctx context.Context) error {
		switch leader = w.Leader(ctx); leader {
		case nil:
			return errors.New("there is no leader")
		case w.gateway:
			return errors.Join(errors.New("it is still the leader"), w.gateway.Transfer(ctx, ""))
		}
		return nil
	})
	return leader, err
}

// stopLeader kills the leader, unless that would leave no majority. It returns a message for the user.
func (w *workshop) stopLeader(ctx context.Context) (string, error) {
	for _, server := range w.Those("queue") {
		if !server.Launched() {
			return fmt.Sprintf("%s is already stopped, and the queue needs two of its three servers. Press r first.", server.Name), nil
		}
	}
	var note string
	if w.Leader(ctx) == w.gateway {
		note = fmt.Sprintf("%s serves your pages, so it handed over the leadership first.\n", w.gateway.Name)
	}
	leader, err := w.stoppableLeader(ctx)
	if err != nil {
		return "", err
	}
	leader.Kill()
	return fmt.Sprintf("%sStopped the leader, %s, without warning. Press r to restart it.", note, leader.Name), nil
}

// stopGPU kills a GPU machine, preferably a busy one. It returns a message for the user.
func (w *workshop) stopGPU(ctx context.Context) (string, error) {
	running := slices.DeleteFunc(w.Those("gpu"), func(n *world.Node) bool { return !n.Launched() })
	if len(running) == 0 {
		return "Both GPU machines are already stopped, so jobs are waiting. Press r to restart them.", nil
	}
	view, err := w.status(ctx)
	if err != nil {
		return "", err
	}
	for _, gpu := range view.Workers {
		if node := w.Node(gpu.Node); gpu.Job != nil && slices.Contains(running, node) {
			node.Kill()
			return fmt.Sprintf("Stopped %s during %s's job, which will return to the queue. Press r to restart it.", node.Name, gpu.Job.User), nil
		}
	}
	running[0].Kill()
	return fmt.Sprintf("Stopped %s, which was idle. Press r to restart it.", running[0].Name), nil
}

// restart launches the stopped machines and waits until they respond. It returns a message for the user.
func (w *workshop) restart(ctx context.Context) (string, error) {
	stopped := slices.DeleteFunc(w.Nodes(), (*world.Node).Launched)
	if len(stopped) == 0 {
		return "All five machines are running.", nil
	}
	if err := w.Start(stopped...); err != nil {
		return "", err
	}
	var names []string
	for _, node := range stopped {
		err := w.await(ctx, node.Name+" responds", func(ctx context.Context) error {
			_, err := node.Status(ctx)
			return err
		})
		if err != nil {
			return "", err
		}
		names = append(names, node.Name)
	}
	return "Restarted " + strings.Join(names, ", ") + ".", nil
}
