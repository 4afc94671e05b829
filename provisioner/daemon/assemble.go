package daemon

// assembleDaemon connects the parts. Each only knows parts that were made before it, so no two wait for each other's lock.
func assembleDaemon(env *environment) *Daemon {
	d := &Daemon{
		environment: env, settings: &liveSettings{value: env.opts.Settings}, inventory: &inventorySync{environment: env}, leadership: newSiteLeadership(),
		jobs: newJobTable(), plans: newPlanCache(), comparisons: newComparisonCache(), blockers: newBlockerDates(),
	}
	d.events = &eventLog{environment: env, jobs: d.jobs, stored: make(chan struct{})}
	d.queue = &rolloutQueue{
		environment: env, inventory: d.inventory, jobs: d.jobs, comparisons: d.comparisons, events: d.events,
		requested: map[string]*requestedUpgrade{},
	}
	d.history = &jobHistory{environment: env, jobs: d.jobs}
	d.open = &openJobs{environment: env, inventory: d.inventory, queue: d.queue, history: d.history}
	d.leases = &leaseKeeper{environment: env, inventory: d.inventory, leadership: d.leadership}
	d.suspender = &suspender{
		environment: env, inventory: d.inventory, leadership: d.leadership, jobs: d.jobs, comparisons: d.comparisons,
		events: d.events, queue: d.queue, open: d.open,
	}
	d.runner = &jobRunner{
		environment: env, inventory: d.inventory, leadership: d.leadership, jobs: d.jobs, plans: d.plans,
		comparisons: d.comparisons, history: d.history, open: d.open, leases: d.leases, suspender: d.suspender,
	}
	d.installer = &installer{
		environment: env, settings: d.settings, inventory: d.inventory, leadership: d.leadership, jobs: d.jobs,
		plans: d.plans, events: d.events, open: d.open, suspender: d.suspender, runner: d.runner,
	}
	d.rollouts = &rolloutRunner{
		environment: env, settings: d.settings, inventory: d.inventory, leadership: d.leadership, jobs: d.jobs,
		comparisons: d.comparisons, events: d.events, queue: d.queue, suspender: d.suspender, runner: d.runner,
		open: d.open, cleaning: make(chan struct{}, 1),
	}
	d.manual = &manualJobs{
		environment: env, inventory: d.inventory, leadership: d.leadership, jobs: d.jobs, events: d.events,
		open: d.open, suspender: d.suspender, runner: d.runner, rollouts: d.rollouts,
	}
	d.reconciler = &reconciler{
		environment: env, settings: d.settings, inventory: d.inventory, leadership: d.leadership, jobs: d.jobs,
		comparisons: d.comparisons, events: d.events, queue: d.queue, suspender: d.suspender, runner: d.runner,
		rollouts: d.rollouts, compared: map[string]*comparison{},
	}
	d.prober = &prober{
		environment: env, settings: d.settings, inventory: d.inventory, jobs: d.jobs, comparisons: d.comparisons,
		events: d.events, open: d.open, queue: d.queue,
	}
	d.backups = &backupKeeper{environment: env, inventory: d.inventory, leadership: d.leadership, jobs: d.jobs, events: d.events}
	return d
}
