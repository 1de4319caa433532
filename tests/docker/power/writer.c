// Appends numbered records to five files, four of which it syncs, each in another way.
// At its start, it prints which records of its last run have survived.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { FSYNC, FDATASYNC, OSYNC, MSYNC, PLAIN, WAYS, SIZE = 3000, MAX_RECORDS = 2000 };
static const char *names[] = {"fsync", "fdatasync", "osync", "msync", "plain"};
static char record[SIZE], found[SIZE];

static void require(int holds) {
    if (!holds) {
        perror("writer");
        exit(1);
    }
}

static void make_record(int number) { memset(record, 1 + number % 250, SIZE); }

static int report_and_empty(int way) {
    int fd = open(names[way], O_RDWR | O_CREAT | (way == OSYNC ? O_SYNC : 0), 0600);
    printf("%s=", names[way]);
    for (int number = 0; read(fd, found, SIZE) == SIZE; number++) {
        make_record(number);
        putchar(memcmp(found, record, SIZE) ? '0' : '1');
    }
    putchar('\n');
    require(!ftruncate(fd, 0) && !ftruncate(fd, way == MSYNC ? SIZE * MAX_RECORDS : 0));
    require(!lseek(fd, 0, SEEK_SET) && !fsync(fd));
    return fd;
}

int main(void) {
    int fds[WAYS];
    setlinebuf(stdout);
    require(!chdir("/data"));
    puts("started");
    for (int way = 0; way < WAYS; way++) fds[way] = report_and_empty(way);
    require(!fsync(open(".", O_RDONLY)));
    char *mapped = mmap(0, SIZE * MAX_RECORDS, PROT_WRITE, MAP_SHARED, fds[MSYNC], 0);

    for (int number = 0; number < MAX_RECORDS; number++) {
        make_record(number);
        memcpy(mapped + number * SIZE, record, SIZE);
        for (int way = 0; way < WAYS; way++)
            require(way == MSYNC || write(fds[way], record, SIZE) == SIZE);
        require(!fsync(fds[FSYNC]) && !fdatasync(fds[FDATASYNC]));
        require(!msync(mapped, SIZE * MAX_RECORDS, MS_SYNC));
        printf("acknowledged=%d\n", number + 1);
        usleep(2000);
    }
    pause();
}
