// Erlang distribution over TLS as a peer: two nodes with certificates, a process that answers what it gets, and callers that
// measure. Not installed (Debian: erlang-base, erlang-ssl): absent.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const PROGRAM = `
-module(echo).
-export([serve/0, measure/0]).

serve() ->
    register(echo, self()),
    io:format("ready~n"),
    loop().

loop() ->
    receive
        {From, Ref, Bytes} -> From ! {Ref, Bytes}
    end,
    loop().

% For each line "callers milliseconds": one turn, and a line with its median in microseconds and its calls per millisecond.
measure() ->
    pong = net_adm:ping('echo@127.0.0.1'),
    io:format("ready~n"),
    turns({echo, 'echo@127.0.0.1'}, binary:copy(<<7>>, 64)).

turns(To, Body) ->
    {ok, [Callers, Ms]} = io:fread("", "~d ~d"),
    Began = erlang:monotonic_time(nanosecond),
    [To ! {self(), Began, Body} || _ <- lists:seq(1, Callers)],
    Times = go(To, Body, Began + Ms * 1000000, Callers, []),
    Took = erlang:monotonic_time(nanosecond) - Began,
    P50 = lists:nth(length(Times) div 2 + 1, lists:sort(Times)),
    io:format("~p ~p~n", [P50 / 1000, length(Times) * 1.0e6 / Took]),
    turns(To, Body).

go(_, _, _, 0, Times) -> Times;
go(To, Body, Until, Waiting, Times) ->
    receive {Sent, _} -> ok end,
    Now = erlang:monotonic_time(nanosecond),
    Left = if Now < Until -> To ! {self(), Now, Body}, Waiting; true -> Waiting - 1 end,
    go(To, Body, Until, Left, [Now - Sent | Times]).
`;

/** TLS 1.3, as ours; the client's certificate is looked at. (Names of nodes are none that a certificate can have.) */
async function secured(authority, folder) {
  const { key, certificate } = await authority.issue('erlang', ['127.0.0.1']);
  const files = { certfile: certificate, keyfile: key, cacertfile: authority.certificate };
  const options = ["{versions, ['tlsv1.3']}"];
  for (const [name, text] of Object.entries(files)) {
    const path = join(folder, `${name}.pem`);
    writeFileSync(path, text);
    options.push(`{${name}, "${path}"}`);
  }
  const own = options.join(', ');
  const optionsPath = join(folder, 'tls.conf');
  writeFileSync(
    optionsPath,
    `[{server, [${own}, {verify, verify_peer}, {fail_if_no_peer_cert, true}]},
      {client, [${own}, {verify, verify_none}]}].`,
  );
  return ['-proto_dist', 'inet_tls', '-ssl_dist_optfile', optionsPath];
}

/** @returns {pids, measure(callers, turnMs), stop()}, or null where Erlang is not installed */
export async function startErlang(authority) {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-bench-erlang-'));
  // (Its port mapper and cookie are the benchmark's own.)
  const env = { ...process.env, HOME: folder, ERL_EPMD_PORT: String(20_000 + (process.pid % 20_000)) };
  const clean = () => rmSync(folder, { recursive: true, force: true });
  try {
    writeFileSync(join(folder, 'echo.erl'), PROGRAM);
    execFileSync('erlc', ['-o', folder, join(folder, 'echo.erl')], { env, stdio: 'pipe' });
    execFileSync(
      'erl',
      ['-noshell', '-eval', 'halt(case code:lib_dir(ssl) of {error, _} -> 1; _ -> 0 end)'],
      {
        env,
        stdio: 'pipe',
      },
    );
  } catch (error) {
    clean();
    if (error.code === 'ENOENT' || error.status === 1) return null;
    throw error;
  }
  const tls = await secured(authority, folder);
  const shared = ['-noshell', '-setcookie', 'drvs-bench', '-pa', folder, ...tls];
  const start = async (name, entry) => {
    const node = spawn('erl', ['-name', `${name}@127.0.0.1`, ...shared, '-run', 'echo', entry], {
      env,
      cwd: folder,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    process.once('exit', () => node.kill('SIGKILL'));
    await new Promise((resolve, reject) => {
      node.stdout.once('data', resolve);
      node.once('exit', (code) => reject(new Error(`erl ended with ${code}`)));
    });
    return node;
  };
  const server = await start('echo', 'serve');
  const caller = await start('caller', 'measure');
  return {
    pids: [server.pid, caller.pid],
    /** Of 64 bytes: p50 in µs and round trips per ms. */
    async measure(callers, turnMs) {
      caller.stdin.write(`${callers} ${turnMs}\n`);
      const [line] = await once(caller.stdout, 'data');
      const [p50, rate] = String(line).trim().split(' ').map(Number);
      return { p50, rate };
    },
    async stop() {
      for (const node of [caller, server]) {
        node.kill('SIGKILL');
        await once(node, 'exit');
      }
      execFileSync('epmd', ['-kill'], { env, stdio: 'ignore' });
      clean();
    },
  };
}
