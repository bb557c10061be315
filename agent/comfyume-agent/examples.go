package main

import "strings"

// example is a command line shown in --help and in the command reference.
type example struct {
	purpose string
	args    string // without the program's name, starting with the full command path
}

// examplesFor returns the examples of a command, or of all commands in a group.
func examplesFor(path string) (out []example) {
	for _, e := range examples() {
		if strings.HasPrefix(e.args+" ", path+" ") {
			out = append(out, e)
		}
	}
	return out
}

func examples() []example {
	return []example{
		{"Try a complete workshop on this machine", "run --dev"},
		{"Start a server, accepting Let's Encrypt's terms", "run --roles=gateway,queue --domain=comfy.example.net --acme-accept-terms"},
		{"Start a GPU machine, installing ComfyUI first", "run --roles=gpu"},
		{"Show a continuously updating overview", "status --watch"},
		{"Print a sign-in link for this machine's dashboard", "dashboard --no-browser"},
		{"Run a workflow as user001 and wait for the result", "submit workflow.json --user=user001 --wait"},
		{"Make your ComfyUI available locally at http://127.0.0.1:8188", "connect https://comfy.example.net"},
		{"List one participant's jobs", "queue ls --user=user007"},
		{"Pause the queue over lunch", `queue pause --why="Back at 13:30"`},
		{"Start only jobs that can finish by 17:00", "queue class wind-down 17:00"},
		{"Limit each participant to 5 queued jobs, 1 running at a time", "queue quota --queued=5 --running=1"},
		{"Find out why a job is waiting", "job show 3f2a9c1e"},
		{"Move a job to the front of the queue", "job move 3f2a9c1e --first"},
		{"Run a failed job again", "job retry 3f2a9c1e"},
		{"Send an announcement to everyone", `class announce "Screening starts in 10 minutes"`},
		{"Hand out a workflow", `class handout shot.json --note="Try a new seed"`},
		{"Schedule overnight renders", "class overnight --from=19:00 --until=07:00 --budget=4h"},
		{"Name the course and set its last day", `course set --title="AI Filmmaking" --end=2027-02-05`},
		{"End the course, with download access until 1 March", "course end 2027-03-01"},
		{"List the participants of the first archived course", "course ls 1"},
		{"Restore one of them", "course restore 1 user007"},
		{"Show a participant's recent errors", "errors user007"},
		{"Look up an error ID", "errors 1a2b3c4d"},
		{"Generate a setup script for a new GPU machine", "node invite --gpu"},
		{"Generate one for a CPU machine that only calls paid services", "node invite --paid-services --workers=5"},
		{"Let a machine finish its jobs before you shut it down", "node drain verda-1"},
		{"Remove a machine that no longer exists", "node remove verda-1"},
		{"Show the last 50 lines of ComfyUI output", "worker log verda-1/0 -n 50"},
		{"Restart ComfyUI on one GPU", "worker restart verda-1/0"},
		{"Download the models for all templates", "model prefetch"},
		{"Download a model from a link", "model download loras/film.safetensors --link=URL"},
		{"Find unused models", "model ls --unused"},
		{"Check a node pack before installing it", "pack add https://github.com/example/film-grain"},
		{"Approve and install the commit you reviewed", "pack approve film-grain 4f9d2c1ab0"},
		{"Rehearse a new ComfyUI version and switch to it if it passes", "comfyui update 0.50.0"},
		{"Return to the previous version", "comfyui rollback"},
		{"Check for problems", "doctor"},
		{"Rehearse all templates", "rehearse"},
		{"Show the last rehearsal report", "rehearse --last"},
		{"Schedule tomorrow's class, with two GPU machines", "timetable day tomorrow 09:00 17:00 --machines=2"},
		{"Switch to Demo mode at 14:00", "timetable add tomorrow 14:00 demo"},
		{"Set the budget", "cost budget 200 EUR"},
		{"Set a machine's hourly price", "cost price verda-1 0.70 EUR"},
		{"Also show costs in Australian dollars", "cost rate 1.65 AUD"},
		{"List GPU types with prices and availability", "rent types"},
		{"Let the workshop rent up to two machines", `rent on --budget="200 EUR" --max=2 --max-price=2.50`},
		{"Preview the API calls without renting a machine", "rent check --dry-run"},
		{"Rent a machine for at least two hours", "rent machine 1H100.80S.30V --for=2h"},
		{"Delete a rented machine once its jobs finish", "rent release comfyume-gpu-1a2b3c4d"},
		{"Send a test notification", "notify test"},
		{"Show disk usage on all machines", "disk"},
		{"In a script, fail if the disk is nearly full", "disk --block /var/lib/comfyume"},
		{"Remove deleted files from every server now", "free-space"},
		{"Set up backups and save the recovery kit", "backup init --kit=kit.env"},
		{"Test that the latest backup can be restored", "backup drill --env-file=kit.env"},
		{"Restore one participant's files", "backup restore --user=user007"},
		{"Preview an import", "import v1 --env=.env --outputs=data/outputs --dry-run"},
		{"Check replication", "raft ls"},
		{"Transfer leadership before restarting the current leader", "raft transfer"},
		{"Save the workshop's data to a file", "raft snapshot save workshop.snapshot"},
		{"Add five users and print their sign-in cards", "user add --count=5"},
		{"Reset a password and print a new sign-in card", "user card user007"},
		{"Create an API token that is valid for a week", "user token user007 --ttl=168h"},
		{"Add an assistant", `user assistant add "Sam Rivera"`},
		{"Show each setting and its source", "config show --origin"},
		{"Set the workshop's time zone", "config set time-zone Australia/Sydney"},
		{"Upgrade the installed service to this binary", "upgrade"},
		{"Check a new binary without stopping the service", "upgrade ./comfyume-agent-linux-amd64 --check"},
		{"Set up a server, accepting Let's Encrypt's terms", "install --roles=gateway,queue --domain=comfy.example.net --acme-accept-terms"},
		{"Change one setting of the installed service", "install --backup-to=dir:/mnt/backup"},
		{"Generate the systemd unit for a server", "unit --roles=gateway,queue"},
		{"Show how to enable completion in bash", "completion bash"},
		{"Print the version as JSON", "version --json"},
	}
}
