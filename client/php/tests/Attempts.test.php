<?php

/** How often clients connect. */

declare(strict_types=1);

use Disqo\Attempts;
use Disqo\Client;
use Disqo\Clock;
use Disqo\Mark;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Lines;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Scripted;
use Disqo\Unreachable;
use Psr\Log\NullLogger;

$sick = '-LEAVING This node cannot work';
$connections = fn (Scripted $node): int => $node->commands->count('CLIENT CAPA leaving');
$connect = fn (array $nodes, mixed ...$more): Client =>
    new Client(array_column($nodes, 'address'), ...$more + ['connectTimeout' => 60, 'log' => new NullLogger()]);
$first = fn (Client $client): object => (fn (): object => $this->nodes->inOrder()[0])->call($client);
$markOf = fn (Client $client): Mark => (fn (): Mark => $this->mark)->call($first($client)->attempts());

// Makes a pause last for so many seconds from now, whatever the speed of the machine.
$stretch = fn (Mark $mark, float $seconds) => $mark->set($seconds, $mark->read()['note']);

$fail = fn (Mark $mark, int $code = 0): object => Check::throws(Unreachable::class, fn () => (new Attempts($mark))->make(
    fn () => throw new Unreachable('no connection', 0, new RuntimeException('down', $code)),
    60,
));

return [
    'the pause doubles to a second, unless nothing listens' => function () use ($fail): void {
        $mark = new Mark(random_bytes(8));
        foreach ([[0, 0.05], [0, 0.1], [0, 0.2], [0, 0.4], [0, 0.8], [0, 1], [0, 1], [111, 0.05], [111, 0.05]] as [$code, $pause]) {
            $fail($mark, $code);
            ['seconds' => $seconds, 'note' => $note] = $mark->read();
            Check::same([$pause, true], [$note['pause'], $seconds >= $pause / 2 && $seconds <= $pause]);
        }
        (new Attempts($mark))->make(fn () => null, 60);
        Check::same(null, $mark->read());
    },

    'only a call without another address waits, and only for a short pause' => function () use ($fail, $stretch): void {
        $name = random_bytes(8);
        $fail($mark = new Mark($name));
        $other = new Attempts(new Mark($name));
        $stretch($mark, 600);
        Check::same(['down', 'down'], array_map(fn (int $patience) => $other->awaitTurn($patience)->getPrevious()->getMessage(), [0, 900]));
        $stretch($mark, 0.1);
        Check::same(null, $other->awaitTurn(60));
        (new Attempts($mark))->make(fn () => Check::same(Unreachable::class, $other->awaitTurn(0.02)::class), 600);
        Check::same(null, $other->awaitTurn(0));
    },

    'new clients share the pause, unless their login differs' => function () use ($connect, $markOf, $stretch): void {
        $node = new Scripted(['/^AUTH default wrong/' => '-WRONGPASS no', '/^(AUTH|ADDJOB)/' => '+id']);
        $add = fn (string $password): string => $connect([$node], password: $password)->add('q', 'x');
        Check::throws(Refused::class, fn () => $add('wrong'));
        $stretch($mark = $markOf($connect([$node], password: 'wrong')), 600);
        Check::same('WRONGPASS no', Check::throws(Refused::class, fn () => $add('wrong'))->getMessage());
        Check::same(['id', 1], [$add('right'), $node->commands->count('AUTH default wrong')]);
        $mark->clear();
    },

    'a refusal costs no connection' => function () use ($sick, $connect, $connections): void {
        foreach ([$sick, '-LOADING wait', '-OOM full', '-MISCONF full'] as $refusal) {
            foreach ([false, true] as $spread) {
                $nodes = array_map(fn () => new Scripted(['/^ADDJOB/' => $refusal, '/^MULTI/' => '+OK']), [1, 2]);
                $client = $connect($nodes, spread: $spread, discover: false);
                $class = preg_match('/^-L/', $refusal) === 1 ? Unreachable::class : Refused::class;
                foreach ([['x'], ['x', 'y'], ['x'], ['x', 'y']] as $bodies) {
                    Check::throws($class, fn () => $client->addMany('q', $bodies));
                }
                Check::same([1, 1], array_map($connections, $nodes));
            }
        }
    },

    'a single address that refuses gets a new connection now and then' => function () use ($sick, $connect, $connections, $first): void {
        $balancer = new Scripted(['/^ADDJOB/' => [$sick, '+id', $sick]]);
        $client = $connect([$balancer]);
        Check::same(['id', 2], [$client->add('q', 'x'), $connections($balancer)]);
        foreach ([600 => 2, -6 => 3] as $shift => $count) {
            (fn () => $this->startedOver = Clock::now() + $shift)->call($first($client));
            Check::until('the call reaches the node', function () use ($client, $balancer): bool {
                $before = count($balancer->commands->lines());
                Check::throws(Unreachable::class, fn () => $client->add('q', 'x'));
                return count($balancer->commands->lines()) > $before;
            });
            Check::same($count, $connections($balancer));
        }
    },

    'web requests back off while all nodes refuse' => function () use ($sick, $connect, $connections, $markOf, $stretch): void {
        $nodes = [new Scripted(['/^ADDJOB/' => $sick]), new Scripted(['/^ADDJOB/' => $sick])];
        $request = fn (): object => Check::throws(Unreachable::class, fn () => $connect($nodes)->add('q', 'x'));
        $marks = array_map(fn (Scripted $node): Mark => $markOf($connect([$node])), $nodes);
        $isLong = fn (Mark $mark): bool => ($mark->read()['note']['pause'] ?? 0) > 0.1;
        Check::until('the pauses grow', fn (): bool => $request() && array_map($isLong, $marks) === [true, true]);
        array_map($stretch, $marks, [600, 600]);
        $before = array_map($connections, $nodes);
        $request();
        Check::same($before, array_map($connections, $nodes));
        array_map(fn (Mark $mark) => $mark->clear(), $marks);
    },

    'web requests find the other nodes through one that leaves' => function () use ($connect, $markOf): void {
        [$leaving, $other] = Broker::cluster(2);
        $leaving->do('CLUSTER', 'LEAVING', 'yes');
        $connect([$leaving])->add('q', 'x', replicate: 1);
        $connect([$leaving])->addMany('q', ['x', 'y'], replicate: 1);
        Check::same(null, $markOf($connect([$leaving]))->read());
        Check::until('the other node has queued the jobs', fn (): bool => $other->do('QLEN', 'q', 'LOCAL') === 3);
    },

    'a full node is passed over, but not avoided' => function () use ($connect): void {
        $other = new Scripted(['/^ADDJOB/' => '+id']);
        foreach (['OOM full', 'MISCONF full', 'NOREPL the nodes that would hold the copies are out of memory'] as $refusal) {
            $full = new Scripted(['/^ADDJOB/' => "-$refusal", '/^GETJOB/' => '*0']);
            $client = $connect([$full, $other], log: $log = new Lines());
            Check::same(['id', 'id'], [$client->add('q', 'x'), $client->add('q', 'x', followUp: true)]);
            Check::same([[], []], [$client->fetch(['GETJOB', 'FROM', 'q'], 60), $log->messages]);
            Check::same(false, Check::throws(Refused::class, fn () => $connect([$full])->add('q', 'x'))->mayHaveRun());
        }
    },

    'a node is avoided for less than ten seconds, however often it has failed' => function () use ($first): void {
        $client = new Client(['127.0.0.1:1']);
        $nodes = (fn (): object => $this->nodes)->call($client);
        $waits = array_map(fn (int $i): float => $nodes->lost($first($client), $i % 2), range(1, 30));
        $nodes->answered($first($client));
        Check::same(true, max($waits) <= 8);
    },

    'a lease is renewed at a node that is slower than the first deadline' => function (): void {
        $id = 'D-00000000-000000000000000000000000-05a1';
        $node = new Scripted(['/^WORKING/' => ':60'], delay: 0.5);
        $settings = (new Client([$node->address]))->settings();
        $lines = 'settings ' . Disqo\Keeper::encode($settings) . "\nhold $id:1 0 71\n";
        $program = dirname((new ReflectionClass(Client::class))->getFileName()) . '/keep.php';
        $keeper = proc_open([PHP_BINARY, $program, (string) getmypid()], [['pipe', 'r'], ['pipe', 'w'], ['null']], $pipes);
        fwrite($pipes[0], $lines);
        try {
            Check::until('WORKING arrives', fn (): bool => $node->commands->has("WORKING $id:1"));
        } finally {
            fwrite($pipes[0], "release\n");
            fclose($pipes[0]);
            stream_get_contents($pipes[1]);
            proc_close($keeper);
        }
    },

    'a mark is not shared through a directory that others can write' => function (): void {
        $name = random_bytes(8);
        $directory = sys_get_temp_dir() . '/disqo-php-' . bin2hex($name);
        mkdir($directory);
        $script = 'require $argv[1]; require $argv[2]; $mark = new Disqo\Mark("a"); $mark->set(60);
            $seen = fn ($mark) => (int) ($mark->read() !== null); echo $seen(new Disqo\Mark("a"));
            chmod(glob(sys_get_temp_dir() . "/*")[0], 0777); echo $seen(new Disqo\Mark("a"));
            $mark->set(60); echo $seen($mark);
            chmod($folder = glob(sys_get_temp_dir() . "/*")[0], 0700); $mark->clear(); rmdir($folder);';
        $files = array_map(fn (string $class) => (new ReflectionClass($class))->getFileName(), [Mark::class, Disqo\Quietly::class]);
        $output = new Record();
        $process = new Process([PHP_BINARY, '-d', "sys_temp_dir=$directory", '-r', $script, ...$files], $output->file);
        Check::until('it has ended', fn (): bool => !$process->isRunning());
        rmdir($directory);
        Check::same('101', file_get_contents($output->file));
    },
];
