// Web workers that run the seeds of a scenario in parallel.

/** Time limit for a run, and grace period for a canceled run, in milliseconds. */
const RUN_LIMIT = 20_000, CANCELLED_LIMIT = 300;
const WORKERS = Math.max(1, Math.min(6, (navigator.hardwareConcurrency || 2) - (navigator.hardwareConcurrency > 3 ? 1 : 0)));
const TOO_LONG = JSON.stringify({ error: "this scenario takes too long for the playground; use `wavetank run` instead" });

export class WorkerPool {
  constructor(script) {
    this.address = URL.createObjectURL(new Blob([script], { type: "text/javascript" }));
    this.queue = [];
    this.urgent = [];
    this.workers = Array.from({ length: WORKERS }, () => this.startWorker({ job: null }));
  }

  /** Sends the compiled simulator to all workers. */
  setModule(module) {
    this.module = module;
    for (const { worker } of this.workers) worker.postMessage({ module });
  }

  /** Starts a new worker for a member of the pool. */
  startWorker(member) {
    member.worker = new Worker(this.address);
    member.worker.onmessage = ({ data }) => this.done(member, data);
    if (this.module) member.worker.postMessage({ module: this.module });
    return member;
  }

  /** Runs a scenario with these seeds and calls `each(seed, answer)` after each run. Resolves to true when all runs finish,
   *  or false if they are canceled. */
  run(scenario, seeds, each) {
    this.cancel();
    return new Promise((resolve) => {
      const task = { each, left: seeds.length, resolve };
      this.task = task;
      this.queue = seeds.map((seed) => ({ question: { ask: "run", scenario, seed }, task }));
      this.workers.forEach((member) => this.next(member));
    });
  }

  /** Sends a question to the next free worker, and resolves to the answer. Runs in progress continue. */
  ask(question, lines) {
    return new Promise((resolve) => {
      this.urgent.push({ question, lines, resolve });
      this.workers.forEach((member) => this.next(member));
    });
  }

  /** Cancels the runs in progress. */
  cancel() {
    if (!this.task) return;
    for (const member of this.workers) if (member.job?.task === this.task) this.limitRun(member, CANCELLED_LIMIT);
    this.task.resolve(false);
    this.task = null;
    this.queue = [];
  }

  /** Restarts a worker if its run exceeds the time limit. */
  limitRun(member, milliseconds) {
    clearTimeout(member.limit);
    member.limit = setTimeout(() => {
      member.worker.terminate();
      this.startWorker(member);
      this.done(member, TOO_LONG);
    }, milliseconds);
  }

  next(member) {
    if (member.job || !(this.urgent.length || this.queue.length)) return;
    const { question, lines } = (member.job = this.urgent.shift() ?? this.queue.shift());
    this.limitRun(member, RUN_LIMIT);
    member.worker.postMessage({ question, lines });
  }

  done(member, answer) {
    clearTimeout(member.limit);
    const { question, task, resolve } = member.job;
    member.job = null;
    if (resolve) resolve(answer);
    else if (task === this.task) {
      task.each(question.seed, answer);
      if (--task.left === 0) {
        this.task = null;
        task.resolve(true);
      }
    }
    this.next(member);
  }
}
